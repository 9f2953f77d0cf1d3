import { OtaError } from '../base/errors.ts'

/** Where the files of a mirror lie: below a folder, or below an address that ends in a slash. */
export type MirrorPlace = Folder | Web

interface Folder {
  readonly tag: 'folder'
  readonly path: string
}

interface Web {
  readonly tag: 'web'
  readonly url: string
  /** `USER:PASSWORD` of the address, which `url` does not have; "" for none. */
  readonly login: string
}

/** `http:`, `https:`, `file:` or a path from the root; `CONFIG_INVALID` for anything else. */
export function mirrorPlace(at: string): MirrorPlace {
  if (at.startsWith('/')) return { tag: 'folder', path: at }
  const url = URL.canParse(at) ? new URL(at) : null
  if (url?.protocol === 'file:') return { tag: 'folder', path: decodeURIComponent(url.pathname) }
  const isWeb = url?.protocol === 'http:' || url?.protocol === 'https:'
  if (url !== null && isWeb && url.search === '' && url.hash === '') {
    const login = [url.username, url.password].map(decodeURIComponent).join(':')
    const plain = new URL(withoutLogin(url.href)).href
    return {
      tag: 'web',
      url: plain.endsWith('/') ? plain : `${plain}/`,
      login: login === ':' ? '' : login
    }
  }
  const text = `"${withoutLogin(at)}" is no address of a mirror, as https://HOST/PATH`
  throw new OtaError('CONFIG_INVALID', text, {
    hint: 'give http://HOST/PATH, https://HOST/PATH or the path of a folder from the root'
  })
}

/** The address as it may be shown. */
export function withoutLogin(at: string): string {
  return at.replace(/^([a-z]+:\/\/)[^/]*@/i, '$1')
}

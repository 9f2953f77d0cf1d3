/** Parses the address of a mirror. */
import { OtaError } from '../base/errors.ts'

/** A local folder, or a base URL that ends in a slash. */
export type MirrorLocation =
  | { readonly tag: 'folder'; readonly path: string }
  /** `login` is `USER:PASSWORD`, removed from `url`; "" for none. */
  | { readonly tag: 'web'; readonly url: string; readonly login: string }

/** Accepts `http:`, `https:`, `file:` or an absolute path. Throws `CONFIG_INVALID` otherwise. */
export function parseMirrorLocation(address: string): MirrorLocation {
  if (address.startsWith('/')) return { tag: 'folder', path: address }
  const url = URL.canParse(address) ? new URL(address) : null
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
  const text = `"${withoutLogin(address)}" is not a mirror address such as https://HOST/PATH`
  throw new OtaError('CONFIG_INVALID', text, {
    hint: 'use http://HOST/PATH, https://HOST/PATH or the absolute path of a folder'
  })
}

/** Removes credentials from an address for display. */
export function withoutLogin(address: string): string {
  return address.replace(/^([a-z]+:\/\/)[^/]*@/i, '$1')
}

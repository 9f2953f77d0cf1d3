/** Parses the address of a mirror: a web server or folder that offers releases as static files. */

import { OtaError } from '../base/errors.ts'
import { basicAuthorization, parseUrl } from '../base/url-login.ts'

/** A local folder, or a base URL that ends in a slash. */
export type MirrorLocation =
  | { readonly tag: 'folder'; readonly path: string }
  /** `authorization` is the header for a login, which is removed from `url`. */
  | { readonly tag: 'web'; readonly url: string; readonly authorization: string | null }

/** Accepts `http:`, `https:`, `file:` or an absolute path. Throws `CONFIG_INVALID` otherwise. */
export function parseMirrorLocation(address: string): MirrorLocation {
  if (address.startsWith('/')) return { tag: 'folder', path: address }
  const url = parseUrl(address)
  if (url?.protocol === 'file:') return { tag: 'folder', path: decodeURIComponent(url.pathname) }
  const isWeb = url?.protocol === 'http:' || url?.protocol === 'https:'
  if (url !== null && isWeb && url.search === '' && url.hash === '') {
    const plain = new URL(withoutLogin(url.href)).href
    return {
      tag: 'web',
      url: plain.endsWith('/') ? plain : `${plain}/`,
      authorization: basicAuthorization(url)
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

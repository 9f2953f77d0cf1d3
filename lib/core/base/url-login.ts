/** The user and password in a URL, read as curl reads them. */
import { fromText } from './bytes.ts'

/**
 * Parses a URL whose login may be unescaped, as in `http://CORP\ana:100%@HOST`. Returns null if it
 * is invalid.
 */
export function parseUrl(text: string): URL | null {
  return parseEscaping(text, /^([a-z]+:\/\/)([^/?#]*)@/i)
}

/** Like `parseUrl`. A proxy has no path, so its login may also contain `/`, `?` and `#`. */
export function parseProxyUrl(text: string): URL | null {
  return parseEscaping(text.includes('://') ? text : `http://${text}`, /^([a-z\d]+:\/\/)(.*)@/i)
}

function parseEscaping(text: string, login: RegExp): URL | null {
  const escaped = text.replace(
    login,
    (_, scheme: string, found: string) =>
      `${scheme}${found.replaceAll(/[\\/?#]|%(?![\da-f]{2})/gi, encodeURIComponent)}@`
  )
  return URL.canParse(escaped) ? new URL(escaped) : null
}

/** The value of an `Authorization` header, or null without a login. Its bytes need not be UTF-8. */
export function basicAuthorization({ username, password }: URL): string | null {
  if (username === '' && password === '') return null
  const login = String.fromCharCode(...fromText(`${username}:${password}`))
  return `Basic ${btoa(login.replaceAll(/%([\da-f]{2})/gi, decodeByte))}`
}

function decodeByte(_: string, hex: string): string {
  return String.fromCharCode(Number.parseInt(hex, 16))
}

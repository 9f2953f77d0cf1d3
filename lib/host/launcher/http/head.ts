/** The start line and headers of a request or response. Text is decoded as Latin-1. */
export interface Head {
  readonly isHttp11: boolean
  /** Names alternate with values. */
  readonly headers: readonly string[]
  /** Empty in a response, and for a method of another protocol. */
  readonly method: string
  readonly url: string
  readonly status: number
  readonly reason: string
  /** Another protocol may follow this message. */
  readonly isUpgrade: boolean
  readonly keepAlive: boolean
}

/** The first value of a header. `name` is in lower case. */
export function headerOf({ headers }: Head, name: string): string | null {
  for (let i = 0; i < headers.length; i += 2) {
    const found = headers[i] ?? ''
    if (found.length === name.length && found.toLowerCase() === name) return headers[i + 1] ?? ''
  }
  return null
}

export function headersOf(head: Head): (name: string) => string | null {
  return (name) => headerOf(head, name)
}

/** Whether a response with this status to a request with this method can have a body. */
export function hasResponseBody(method: string, status: number): boolean {
  return status >= 200 && status !== 204 && status !== 304 && method !== 'HEAD'
}

/** Whether another response can follow. llhttp cannot know that a reply to HEAD needs no length. */
export function keepsConnection(method: string, head: Head): boolean {
  if (head.keepAlive || method !== 'HEAD' || !head.isHttp11) return head.keepAlive
  const { headers } = head
  return !headers.some(
    (name, i) => i % 2 === 0 && /^connection$/i.test(name) && /close/i.test(headers[i + 1] ?? '')
  )
}

/**
 * The headers in which proxies describe the original request. CGI and WSGI servers read other separators
 * as hyphens, so those spellings match too.
 */
export const forwardingNames =
  'forwarded|x-forwarded(?:-[^:]*)?|x-real-ip|(?:x-)?client-ip|x-(?:url-)?scheme|front-end-https'.replaceAll(
    '-',
    '[-_.]'
  )
const forwardingName = new RegExp(`^(?:${forwardingNames})$`, 'i')

export function isForwardingHeader(name: string): boolean {
  return forwardingName.test(name)
}

const loopbackHost = /^(?:localhost|127(?:\.\d+){3}|\[::1\])(?::\d+)?$/i

/**
 * Whether a request comes from a client on this machine. The address cannot tell, since a local proxy
 * has the same. A proxy passes the public host on, adds a forwarding header, or speaks HTTP/1.0.
 */
export function isLocalRequest(head: Head): boolean {
  if (!head.isHttp11 || !loopbackHost.test(headerOf(head, 'host') ?? '')) return false
  return !head.headers.some((name, index) => index % 2 === 0 && isForwardingHeader(name))
}

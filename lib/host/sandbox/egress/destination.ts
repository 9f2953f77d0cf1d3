/**
 * An endpoint that a program tried to reach. For `dns`, `host` is the queried name; for `unix`, the
 * socket path or "@" and its abstract name; for `ip`, `port` is the protocol number. `port` is 0
 * where it does not apply.
 */
export interface Destination {
  readonly proto: 'tcp' | 'udp' | 'dns' | 'unix' | 'ip'
  readonly host: string
  readonly port: number
}

/** Maximum undeclared destinations listed in a verdict. */
export const destinationsMax = 64
/** Maximum destinations that a monitor records. */
export const seenMax = 1_024

/** A readable form that also serves as a unique key. */
export function formatDestination({ proto, host, port }: Destination): string {
  if (proto === 'dns' || proto === 'unix') return `${proto} ${host}`
  if (proto === 'ip') return `ip protocol ${port} to ${host}`
  return `${proto} ${host.includes(':') ? `[${host}]` : host}:${port}`
}

/** Truncates an untrusted name and replaces its unprintable characters. */
export function sanitizeHostName(name: string, bytesMax = 255): string {
  return name.replaceAll(/[^\x21-\x7e]/g, '?').slice(0, bytesMax)
}

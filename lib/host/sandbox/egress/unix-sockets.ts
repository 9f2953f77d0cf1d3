import { sanitizeHostName } from './destination.ts'

/** A Unix socket on the host, which is reachable without a network. */
export interface ListeningSocket {
  readonly kind: 'path' | 'abstract'
  /** An absolute path or an abstract name, with zero bytes shown as "@". */
  readonly name: string
}

/** Maximum number of sockets to monitor. */
export const socketsMax = 256
/** The size of `sun_path`, including an abstract name's leading zero byte. */
const nameMax = 108
const accepting = 0x1_0000
/** libc contacts nscd on behalf of any program. */
const nscdPath = /^\/(?:var\/)?run\/nscd\//

/**
 * The distinct listening stream sockets in `/proc/net/unix` for which a jail can create a decoy.
 */
export function listeningSockets(table: string): readonly ListeningSocket[] {
  const found = new Map<string, ListeningSocket>()
  for (const line of table.split('\n').slice(1)) {
    const [, flags = '', type = '', name = ''] =
      /^\S+ \S+ \S+ (\S+) (\S+) \S+ +\d+ (.+)$/.exec(line) ?? []
    const isStream = Number.parseInt(type, 16) === 1
    if (!isStream || (Number.parseInt(flags, 16) & accepting) === 0) continue
    if (sanitizeHostName(name) !== name || name.length > nameMax || nscdPath.test(name)) continue
    if (name.startsWith('@')) {
      found.set(name, { kind: 'abstract', name: name.slice(1) })
    } else if (isPlainPath(name)) {
      found.set(name, { kind: 'path', name })
    }
  }
  return [...found.values()]
}

function isPlainPath(path: string): boolean {
  const parts = path.split('/').slice(1)
  return path.startsWith('/') && parts.every((part) => !['', '.', '..'].includes(part))
}

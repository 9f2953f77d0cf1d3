/**
 * The network endpoints that a program tries to reach, those that `network.expect` declares, and those
 * that the app's variables name.
 */
import { dirname } from 'node:path'
import { canonicalAddress, isInBlock } from './packet.ts'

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

/** A parsed entry of `network.expect`. */
interface Rule {
  readonly proto: 'tcp' | 'udp'
  readonly host: string
  /** Null: any. */
  readonly port: number | null
  /** Whether DNS queries for the host match too. */
  readonly matchesDns: boolean
}

const rulePattern = /^(tcp|udp):(\[[0-9a-fA-F:.]+\](?:\/\d+)?|[^:\s[\]]+):(\*|\d{1,5})$/

function parseRule(text: string): Rule | null {
  // Allows any UDP packet, but DNS names must still be declared.
  if (text === 'udp:dht') return { proto: 'udp', host: '*', port: null, matchesDns: false }
  const [, proto, host = '', port = ''] = rulePattern.exec(text) ?? []
  if (proto !== 'tcp' && proto !== 'udp') return null
  const bare = host.replaceAll(/[[\]]/g, '').toLowerCase()
  const matchesDns = canonicalAddress(bare.split('/')[0] ?? '') === null
  return { proto, host: bare, port: port === '*' ? null : Number(port), matchesDns }
}

/**
 * Returns a predicate for the declared destinations. Names match connections and DNS queries
 * (`*.example.org` matches subdomains, `*` anything); addresses and CIDR blocks match addresses.
 * Unix sockets cannot be declared.
 */
export function destinationMatcher(
  lines: readonly string[]
): (destination: Destination) => boolean {
  const rules = lines.flatMap((line) => parseRule(line) ?? [])
  return ({ proto, host, port }) => {
    if (proto === 'unix' || proto === 'ip') return false
    return rules.some((rule) => {
      if (proto === 'dns') return rule.matchesDns && matches(host, rule.host)
      return proto === rule.proto && (rule.port ?? port) === port && matches(host, rule.host)
    })
  }
}

function matches(host: string, pattern: string): boolean {
  if (pattern === '*') return true
  if (pattern.includes('/')) return isInBlock(host, pattern)
  if (pattern.startsWith('*.')) return host.endsWith(pattern.slice(1))
  return host === (canonicalAddress(pattern) ?? pattern)
}

/** A host and its port, alone or in a URL. A URL parser would refuse lists of hosts, and `jdbc:` URLs. */
const addressPattern = /^(?:[\w+.:-]+:\/\/)?(?:.*@)?(\[[\da-f:.]+\]|[\w.-]+)(?::(\d+))?(?:\/|$)/i

/** A host without a port stands for all of its ports, since the port may be a default. */
export function namedMatcher(values: readonly string[]): (destination: Destination) => boolean {
  const words = values.flatMap((value) => value.split(/[\s,;=&?()"']+/))
  const lines = words.flatMap((word) => {
    const [, host, port = '*'] = addressPattern.exec(word) ?? []
    return host === undefined ? [] : [`tcp:${host}:${port}`, `udp:${host}:${port}`]
  })
  const isListed = destinationMatcher(lines)
  return ({ proto, host, port }) => {
    if (proto === 'unix') return words.some((word) => word.includes(host) || word === dirname(host))
    // The name of an SRV record has the service and the protocol before the host.
    const name = proto === 'dns' ? host.replace(/^_[\w-]+\._[a-z]+\./, '') : host
    return isListed({ proto, host: name, port })
  }
}

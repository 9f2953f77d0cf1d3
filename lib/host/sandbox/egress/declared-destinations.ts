import type { Destination } from './destination.ts'
import { canonicalAddress, isInBlock } from './packet.ts'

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

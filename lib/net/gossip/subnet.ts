import ipaddr from 'ipaddr.js'

const localRanges: ReadonlySet<string> = new Set([
  'unspecified',
  'loopback',
  'linkLocal',
  'private',
  'uniqueLocal',
  'carrierGradeNat'
])

/**
 * The /24 (IPv6: /48) of a public address, used to stop one address range from taking all
 * connections. Null for local addresses, because one site may run many nodes.
 */
export function subnetOf(host: string): string | null {
  if (!ipaddr.isValid(host)) return null
  const address = ipaddr.process(host)
  if (localRanges.has(address.range())) return null
  const prefixBytes = address.kind() === 'ipv4' ? 3 : 6
  return address.toByteArray().slice(0, prefixBytes).join('.')
}

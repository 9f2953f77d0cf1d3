import ipaddr from 'ipaddr.js'

/** Ranges that only some senders may name, with the ranges of those senders. */
const restricted: Readonly<Record<string, readonly string[]>> = {
  linkLocal: ['linkLocal'],
  private: ['loopback', 'linkLocal', 'private', 'carrierGradeNat'],
  carrierGradeNat: ['loopback', 'linkLocal', 'private', 'carrierGradeNat']
}
const unroutable: ReadonlySet<string> = new Set(['unspecified', 'broadcast', 'multicast'])

/**
 * The host to dial when the peer at `sender` names `claimed`, or null to ignore it. A peer on the
 * internet cannot point this node at its own private network, and a peer's loopback address means
 * that peer's machine.
 */
export function hostToDial(claimed: string, sender: string): string | null {
  if (!isIpv4(claimed) || !isIpv4(sender)) return null
  const [range, senderRange] = [ipaddr.parse(claimed).range(), ipaddr.parse(sender).range()]
  if (range === 'loopback') return senderRange === 'loopback' ? claimed : sender
  if (unroutable.has(range)) return null
  return (restricted[range]?.includes(senderRange) ?? true) ? claimed : null
}

export function isIpv4(host: string): boolean {
  return ipaddr.IPv4.isValidFourPartDecimal(host)
}

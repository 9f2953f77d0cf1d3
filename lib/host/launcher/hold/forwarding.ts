/** Who may set the headers in which proxies describe the original request. */
import { BlockList, isIP } from 'node:net'

const privateRanges = [
  '127.0.0.0/8',
  '10.0.0.0/8',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '100.64.0.0/10',
  '::1',
  'fc00::/7'
]

/** The peers whose forwarding headers reach the app. */
export class TrustedProxies {
  readonly #list = new BlockList()

  /** Each entry is an address, a CIDR block or `private`. An invalid one matches nothing. */
  constructor(entries: readonly string[] = ['private']) {
    for (const entry of entries.flatMap((text) => (text === 'private' ? privateRanges : text))) {
      const [address = '', prefix] = entry.split('/')
      const family = familyOf(address)
      const maxBits = family === 'ipv4' ? 32 : 128
      const bits = prefix === undefined ? maxBits : /^\d+$/.test(prefix) ? Number(prefix) : Infinity
      if (family !== null && bits <= maxBits) this.#list.addSubnet(address, bits, family)
    }
  }

  includes(address: string): boolean {
    const family = familyOf(address)
    return family !== null && this.#list.check(address, family)
  }
}

function familyOf(address: string): 'ipv4' | 'ipv6' | null {
  const version = isIP(address)
  return version === 0 ? null : version === 4 ? 'ipv4' : 'ipv6'
}

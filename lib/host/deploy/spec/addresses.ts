/** Compares the public addresses of two versions. */
import { splitAddress } from '../../launcher/sockets/listening.ts'
import type { RunSpec } from './runspec-format.ts'

export function haveSameAddresses(a: RunSpec, b: RunSpec): boolean {
  return addressText(a) === addressText(b)
}

function addressText({ listen }: RunSpec): string {
  return listen
    .map(({ name, address }) => `${name}=${address}`)
    .toSorted()
    .join()
}

/**
 * Whether one version needs a port that the other holds until it exits. The launcher can share a socket
 * of its own between them, and can replace one that it has passed to neither.
 */
export function competeForPort(a: RunSpec, b: RunSpec): boolean {
  if (a.proxy && b.proxy) return false
  const isShared = [a, b].every(({ proxy, passes }) => proxy || passes)
  const has = ({ listen }: RunSpec, address: string): boolean =>
    isShared && listen.some((one) => one.address === address)
  return a.listen.some((one) => {
    const { port } = splitAddress(one.address)
    const rivals = b.listen.filter(
      ({ address }) => port !== 0 && splitAddress(address).port === port
    )
    return rivals.some((other) => !has(b, one.address) || !has(a, other.address))
  })
}

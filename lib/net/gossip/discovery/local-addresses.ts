/** Tells which of a machine's own addresses other machines can use. */
import { networkInterfaces } from 'node:os'

/**
 * Whether an IPv4 address is the first of a private subnet. The bridges of Docker, Podman and
 * virtual machines have such addresses, and the same ones on every host.
 */
function isBridgeAddress(host: string): boolean {
  return /^(?:10\.\d+|172\.(?:1[6-9]|2\d|3[01])|192\.168)\.\d+\.1$/.test(host)
}

/** Leaves out the addresses of bridges, at which a neighbour would dial itself, unless no other exists. */
export function withoutBridges<T extends { readonly host: string }>(
  addresses: readonly T[]
): readonly T[] {
  const others = addresses.filter(({ host }) => !isBridgeAddress(host))
  return others.length > 0 ? others : addresses
}

export function isOwnAddress(host: string): boolean {
  return externalAddresses().some(({ address }) => address === host)
}

export function isIpv6Only(): boolean {
  const usable = externalAddresses().filter(
    ({ address }) => !isBridgeAddress(address) && !/^(?:fe80:|169\.254\.)/.test(address)
  )
  return usable.length > 0 && usable.every(({ family }) => family === 'IPv6')
}

function externalAddresses(): readonly { readonly address: string; readonly family: string }[] {
  return Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .filter(({ internal }) => !internal)
}

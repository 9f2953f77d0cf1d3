/** Tells which of a machine's own addresses other machines can use. */
import { networkInterfaces, type NetworkInterfaceInfo } from 'node:os'
import { isLoopback } from '../../../core/base/loopback.ts'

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
  const usable = routableAddresses().filter(({ address }) => !isBridgeAddress(address))
  return usable.length > 0 && usable.every(({ family }) => family === 'IPv6')
}

/** The IPv4 subnets, in CIDR notation, of a node that is bound to `boundHost`. */
export function localSubnets(boundHost: string | null): readonly string[] {
  return externalAddresses()
    .filter(({ family }) => family === 'IPv4')
    .filter(({ address }) => boundHost === null || boundHost === '0.0.0.0' || boundHost === address)
    .flatMap(({ cidr }) => cidr ?? [])
}

/**
 * The host to print in this node's TCP address: the one it is bound to, or that of its swarm
 * address. A machine that has no IPv4 address but loopback gets its IPv6 address.
 */
export function reachableHost(boundHost: string | null, swarmAddress: string): string {
  if (boundHost !== null && boundHost !== '0.0.0.0') return boundHost
  const [swarmHost = ''] = swarmAddress.split(':')
  if (swarmHost !== '0.0.0.0' && !isLoopback(swarmHost)) return swarmHost
  const routable = routableAddresses()
  const ipv4 = routable.find(({ family }) => family === 'IPv4')
  return (ipv4 ?? (boundHost === null ? routable[0] : undefined))?.address ?? '127.0.0.1'
}

/** Leaves out link-local addresses. */
function routableAddresses(): readonly NetworkInterfaceInfo[] {
  return externalAddresses().filter(({ address }) => !/^(?:fe80:|169\.254\.)/.test(address))
}

function externalAddresses(): readonly NetworkInterfaceInfo[] {
  return Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .filter(({ internal }) => !internal)
}

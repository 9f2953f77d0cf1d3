import { networkInterfaces } from 'node:os'
import { isLoopback } from '../discovery/peer-address.ts'

/**
 * The host to print in this node's TCP address: the one it is bound to, or that of its swarm
 * address. A machine that has no IPv4 address but loopback gets its IPv6 address.
 */
export function reachableHost(boundHost: string | null, swarmAddress: string): string {
  if (boundHost !== null && boundHost !== '0.0.0.0') return boundHost
  const [swarmHost = ''] = swarmAddress.split(':')
  if (swarmHost !== '0.0.0.0' && !isLoopback(swarmHost)) return swarmHost
  const external = Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .filter(({ internal, address }) => !internal && !address.startsWith('fe80:'))
  const ipv4 = external.find(({ family }) => family === 'IPv4')
  return (ipv4 ?? (boundHost === null ? external[0] : undefined))?.address ?? '127.0.0.1'
}

/** A container's name resolution, which follows the host's. */
import { existsSync, readFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import {
  containerLink,
  hostAddress,
  nameServerAddress,
  hostNames
} from '../../core/base/container-addresses.ts'

/** libc ignores any further ones. */
const nameServersMax = 3

export interface HostNetwork {
  readonly resolvConf: string
  readonly hosts: string
  /** Where the proxy reaches a container that has a namespace of its own; otherwise null. */
  readonly address: string | null
}

/** The text of a container's name resolution files, by their name in `/etc`. */
export function networkFiles(
  hostname: string,
  { resolvConf, hosts, address }: HostNetwork = readHostNetwork()
): Readonly<Record<string, string>> {
  const isSeparate = address !== null
  const own = `127.0.0.1 localhost\n::1 localhost\n${address ?? '127.0.1.1'} ${hostname}\n`
  // A server that listens on its own name must get that address alone.
  const others = hosts.replaceAll(/\S+/g, (word) => (isSeparate && word === hostname ? '' : word))
  return {
    'resolv.conf': isSeparate ? forwardedResolvConf(resolvConf) : resolvConf,
    hosts: `${others}\n${own}${isSeparate ? hostAddress : '127.0.0.1'} ${hostNames.join(' ')}\n`,
    hostname: `${hostname}\n`
  }
}

/** slirp4netns forwards to the host's first IPv4 name server, wherever that listens. */
function forwardedResolvConf(text: string): string {
  const servers = [...text.matchAll(/^nameserver\s+([\d.]+)\s/gm)].map(([, address]) => address)
  const fallbacks = servers.slice(1).filter((address) => address?.startsWith('127.') === false)
  const lines = [nameServerAddress, ...fallbacks].map((address) => `nameserver ${address}`)
  const settings = text.match(/^(?:search|domain|options)\s.*/gm) ?? []
  return [...lines.slice(0, nameServersMax), ...settings, ''].join('\n')
}

function readHostNetwork(): HostNetwork {
  return {
    resolvConf: `${readHostFile('/etc/resolv.conf')}\n`,
    hosts: readHostFile('/etc/hosts'),
    address:
      networkInterfaces()[containerLink]?.find(({ family }) => family === 'IPv4')?.address ?? null
  }
}

function readHostFile(path: string): string {
  return existsSync(path) ? readFileSync(path, 'utf8') : ''
}

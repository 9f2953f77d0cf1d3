/** A container's name resolution, which follows the host's. */
import { existsSync, readFileSync } from 'node:fs'
import { containerLink, hostAddress, nameServerAddress } from '../../base/container-addresses.ts'
import { readProc } from '../system/proc.ts'

/** The names that Docker and Podman give the host. */
const hostNames = 'host.docker.internal host.containers.internal'
/** libc ignores any further ones. */
const nameServersMax = 3

export interface HostNetwork {
  readonly resolvConf: string
  readonly hosts: string
  /** Whether the container has a namespace of its own, where the host's loopback is out of reach. */
  readonly isSeparate: boolean
}

/** The text of a container's name resolution files, by their name in `/etc`. */
export function networkFiles(
  hostname: string,
  { resolvConf, hosts, isSeparate }: HostNetwork = readHostNetwork()
): Readonly<Record<string, string>> {
  const own = `127.0.0.1 localhost\n::1 localhost\n127.0.1.1 ${hostname}\n`
  return {
    'resolv.conf': isSeparate ? forwardedResolvConf(resolvConf) : resolvConf,
    hosts: `${hosts}\n${own}${isSeparate ? hostAddress : '127.0.0.1'} ${hostNames}\n`,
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
    isSeparate: readProc('net/dev').includes(`${containerLink}:`)
  }
}

function readHostFile(path: string): string {
  return existsSync(path) ? readFileSync(path, 'utf8') : ''
}

/** A small internet of namespaces, with the kinds of network that machines are on. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { dhtHosts, dhtPort, hub, proxy } from './addresses.ts'
import { Host, type Scope } from './namespaces.ts'

export const networkKinds = [
  'open',
  'firewalled',
  'home NAT',
  'symmetric NAT',
  'no UDP',
  'proxy only',
  'IPv6 only'
] as const
export type NetworkKind = (typeof networkKinds)[number]

export const bootstrap = dhtHosts
  .slice(0, 3)
  .map((host) => `${host}:${dhtPort}`)
  .join()

export interface Site {
  readonly host: Host
  /** Its router, or the host itself. */
  readonly edge: Host
  /** Its IPv4 address on the backbone. */
  readonly publicAddress: string
  /** The variables that its programs need, as `NAME=VALUE`. */
  readonly env: readonly string[]
  /** The hub's host, as this site reaches it. */
  readonly hubHost: string
}

const ethernetHeaderBytes = 14

const firewall = `nft 'add table inet wall
  add chain inet wall in { type filter hook input priority 0; policy drop; }
  add rule inet wall in iifname lo accept
  add rule inet wall in ct state established,related accept'`

/** Firewalls and routers forget an idle flow as early as strict ones do. */
const shortTimeouts = `cd /proc/sys/net/netfilter
  echo 30 > nf_conntrack_udp_timeout_stream
  echo 60 > nf_conntrack_tcp_timeout_established
  echo 0 > nf_conntrack_tcp_loose`

export class Internet {
  readonly #backbone: Host
  #sites = 2

  private constructor(backbone: Host) {
    this.#backbone = backbone
  }

  static async create(t: Scope): Promise<Internet> {
    const backbone = await Host.create(t)
    // The addresses belong to others, so this fails unless the backbone leads nowhere.
    backbone.run(
      '[ -z "$(ip route; ip -6 route show default)" ] && [ -z "$(ip -o link show up | grep -v " lo:")" ]'
    )
    // Hole punching sends packets that must expire on the way.
    backbone.run(`echo 1 > /proc/sys/net/ipv6/conf/all/forwarding
      echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad
      ${[...dhtHosts, proxy.host].map((host) => `ip address add ${host} dev lo`).join('\n')}
      nft 'add table ip backbone
        add chain ip backbone pass { type filter hook forward priority 0; }
        add rule ip backbone pass ip ttl < 10 drop'`)
    const script = fileURLToPath(new URL('./internet-main.js', import.meta.url))
    const services = spawn('nsenter', ['-t', backbone.pid, '-n', process.execPath, script], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc']
    })
    t.teardown(() => void services.kill())
    await once(services, 'message')
    return new Internet(backbone)
  }

  /** A machine with a public IPv4 and IPv6 address. */
  async addHub(): Promise<Site> {
    const host = await this.#backbone.attach(hub.prefix)
    this.#addIpv6(host, hub.ipv6Prefix)
    return { host, edge: host, publicAddress: hub.ipv4, env: [], hubHost: hub.ipv4 }
  }

  async addSite(kind: NetworkKind): Promise<Site> {
    const number = ++this.#sites
    const edge = await this.#backbone.attach(`11.${number}.0`)
    const site = { host: edge, edge, publicAddress: `11.${number}.0.2`, env: [], hubHost: hub.ipv4 }
    if (kind === 'open') return site
    if (kind === 'IPv6 only') {
      edge.run('ip -4 address flush dev uplink')
      this.#addIpv6(edge, `2001:db8:${number}:`)
      return { ...site, hubHost: `[${hub.ipv6Prefix}:2]` }
    }
    edge.run(firewall)
    edge.run(shortTimeouts)
    if (kind === 'firewalled') return site
    edge.run(routerRules(kind))
    const env = kind === 'proxy only' ? [`HTTPS_PROXY=http://${proxy.host}:${proxy.port}`] : []
    return { ...site, host: await edge.attach(`10.${number}.0`), env }
  }

  /** Drops all packets between these sites, so that none can help another. */
  separate(sites: readonly Site[]): void {
    const set = `{ ${sites.map(({ publicAddress }) => publicAddress).join()} }`
    this.#backbone.run(`nft 'add rule ip backbone pass ip saddr ${set} ip daddr ${set} drop'`)
  }

  /** The bytes that a site has sent and received, with IP headers. */
  traffic({ edge }: Site): number {
    const lines = readFileSync(`/proc/${edge.pid}/net/dev`, 'utf8').split('\n')
    const counts =
      lines
        .find((line) => line.includes('uplink:'))
        ?.match(/\d+/g)
        ?.map(Number) ?? []
    const at = (index: number): number => counts[index] ?? Number.NaN
    return at(0) + at(8) - ethernetHeaderBytes * (at(1) + at(9))
  }

  #addIpv6(host: Host, prefix: string): void {
    this.#backbone.run(`ip address add ${prefix}:1/64 dev to${host.pid} nodad`)
    host.run(`ip address add ${prefix}:2/64 dev uplink nodad; ip route add default via ${prefix}:1`)
  }
}

function routerRules(kind: NetworkKind): string {
  const filters: Partial<Record<NetworkKind, readonly string[]>> = {
    'no UDP': ['meta l4proto udp drop'],
    'proxy only': [`ip daddr ${proxy.host} tcp dport ${proxy.port} accept`, 'drop']
  }
  return `nft 'add table ip nat
    add chain ip nat out { type nat hook postrouting priority 100; }
    add rule ip nat out oifname uplink masquerade ${kind === 'symmetric NAT' ? 'fully-random' : ''}
    add chain ip nat pass { type filter hook forward priority 0; }
    add rule ip nat pass iifname uplink ct state new drop
    ${(filters[kind] ?? []).map((rule) => `add rule ip nat pass oifname uplink ${rule}`).join('\n')}'`
}

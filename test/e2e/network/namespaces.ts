/** Builds isolated networks. The namespaces have no link to the host and end with the test. */
import type { TestContext } from 'brittle'
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import type { PeerReport } from './peer-main.ts'
import { waitFor } from '../../support/wait.ts'

const env = { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin:/sbin` }
const probe = 'ip link add v0 type veth peer name v1 && nft add table ip nat'
export const canBuildNetworks =
  spawnSync('unshare', ['-n', 'sh', '-c', probe], { env }).status === 0

export type Scope = Pick<TestContext, 'teardown'>

interface Peer extends PeerReport {
  /** Makes the peer issue a revocation of this slot. */
  revoke(slot: number): void
}

export class Host {
  readonly #t: Scope
  /** The process that keeps the namespace alive. */
  readonly pid: string

  private constructor(t: Scope, pid: string) {
    this.#t = t
    this.pid = pid
  }

  static async create(t: Scope): Promise<Host> {
    const holder = spawn('unshare', ['-n', 'sh', '-c', 'echo; exec cat'])
    t.teardown(() => void holder.kill())
    await once(holder.stdout, 'data')
    return Host.of(t, Number(holder.pid))
  }

  /** Takes over the new namespace that a process runs in. */
  static of(t: Scope, pid: number): Host {
    const host = new Host(t, String(pid))
    host.run('ip link set lo up; echo 1 > /proc/sys/net/ipv4/ip_forward')
    return host
  }

  run(script: string): void {
    execFileSync('nsenter', ['-t', this.pid, '-n', 'sh', '-ec', script], { env })
  }

  /** Adds a host at `PREFIX.2` whose gateway is this host, at `PREFIX.1`. */
  async attach(prefix: string): Promise<Host> {
    const host = await Host.create(this.#t)
    const link = `to${host.pid}`
    this.run(`ip link add ${link} type veth peer name uplink netns ${host.pid}
      ip address add ${prefix}.1/24 dev ${link}; ip link set ${link} up`)
    host.run(`ip address add ${prefix}.2/24 dev uplink; ip link set uplink up
      ip route add default via ${prefix}.1`)
    return host
  }

  /** Maps each outgoing flow to a random port, so that only its destination can answer. */
  enableSymmetricNat(): void {
    this.run(`nft add table ip nat
      nft 'add chain ip nat out { type nat hook postrouting priority 100; }'
      nft add rule ip nat out oifname uplink masquerade fully-random`)
  }

  forwardPort(port: number, address: string): void {
    this.run(`nft add table ip nat
      nft 'add chain ip nat incoming { type nat hook prerouting priority -100; }'
      nft add rule ip nat incoming iifname uplink udp dport ${port} dnat to ${address}
      nft 'add chain ip nat out { type nat hook postrouting priority 100; }'
      nft add rule ip nat out oifname uplink masquerade`)
  }

  /** Starts a gossip node. The result is updated as the node reports. */
  async startPeer(options: object): Promise<Peer> {
    const script = fileURLToPath(new URL('./peer-main.js', import.meta.url))
    const args = ['-t', this.pid, '-n', process.execPath, script, JSON.stringify(options)]
    const child = spawn('nsenter', args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
    this.#t.teardown(() => void child.kill())
    const revoke = (slot: number): void => void child.send(slot)
    const report: Peer = { key: '', relay: null, peers: [], trustVersion: 0, revoke }
    child.on('message', (message) => Object.assign(report, message))
    await waitFor('the peer to start', () => report.key !== '')
    return report
  }
}

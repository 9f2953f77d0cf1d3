/** Finds out what occupies a port that the app opens itself: the app, another copy of it, or closed connections. */
import { SocketAddress } from 'node:net'
import { basename, isAbsolute } from 'node:path'
import {
  listPids,
  readDescriptorTargets,
  readListenersQuickly,
  readProc,
  readStatus,
  withDescendants,
  type TcpListener
} from '../../system/proc.ts'
import { findTagged } from '../../system/process-tag.ts'
import { listPidFiles } from '../process/pid-files.ts'
import type { ProbedPorts } from '../types.ts'
import { splitAddress } from './listening.ts'
import { isTaken } from './ports.ts'

/** For these programs, the script identifies the app. */
const interpreters = /^(?:node|nodejs|bun|deno|python|ruby|php|perl|java|dotnet)$/
/** An operator may run one of these proxies in front of the app, so it is never a copy of the app. */
const proxies = /^(?:nginx|haproxy|caddy|envoy|traefik|apache|httpd|socat|stunnel)$/
/** These hold ports for a socket unit, a container or a tunnel. */
const forwarders =
  /^(?:systemd.*|init|docker-proxy|rootless(?:port|kit)|conmon|slirpnetns|pasta|sshd?)$/
/** A shell only starts other programs. */
const shells = /^(?:sh|bash|dash|ash|zsh|busybox)$/
/** Unrelated programs have scripts of these names. */
const commonScripts = /^(?:server|index|main|app|start|run|cli|bundle|manage)(?:\.\w+)?$/
const version = /[-_]?v?\d[\d.]*\d|[-_]?v?\d/g

/** The sockets that receive a connection to `address`. */
export function listenersAt(address: string): readonly TcpListener[] {
  const { host, port } = splitAddress(address)
  const hosts = host === 'localhost' ? ['127.0.0.1', '::1'] : [host]
  const onPort = readListenersQuickly().filter((listener) => listener.port === port)
  const exact = onPort.filter((listener) => hosts.includes(hostOf(listener)))
  return exact.length > 0 ? exact : onPort.filter((one) => ['0.0.0.0', '::'].includes(hostOf(one)))
}

/** The processes that the node has started. `pids` is the launcher's folder of PID files. */
export function ownProcesses(pids: string, roots: readonly number[] = []): OwnProcesses {
  const started = listPidFiles(pids).filter(({ name }) => name !== 'daemon')
  const leaders = [...roots, ...started.flatMap(({ pid }) => pid ?? [])]
  const descendants = leaders.flatMap((pid) => [...withDescendants(pid)])
  const tags = started.flatMap(({ stop }) => stop?.tag ?? [])
  return { descendants, all: () => new Set([...descendants, ...tags.flatMap(findTagged)]) }
}

interface OwnProcesses {
  readonly descendants: readonly number[]
  /** Also those that have left their parent. This reads every process of the host. */
  readonly all: () => ReadonlySet<number>
}

/**
 * Who has the sockets. `instance` runs the same program as the app, but this node did not start it. A
 * `forwarder` passes connections on, and an `unknown` program may do so.
 */
export function findHolder(
  listeners: readonly TcpListener[],
  { descendants, all }: OwnProcesses
): 'app' | 'instance' | 'forwarder' | 'unknown' {
  const canBlock = (pid: number): boolean => holds(pid, listeners) !== false
  if (descendants.some(canBlock)) return 'app'
  const own = all()
  if ([...own].some(canBlock)) return 'app'
  const others = listPids().filter((pid) => !own.has(pid))
  const programs = new Set([...own].flatMap((pid) => identify(pid) ?? []))
  const isInstance = (pid: number): boolean =>
    programs.has(identify(pid) ?? '') &&
    // The descriptors of another user's process cannot be read, but the user of a socket can.
    (holds(pid, listeners) ?? listeners.some(({ uid }) => uid === readStatus(pid)?.uid))
  if (others.some(isInstance)) return 'instance'
  const isForwarder = (pid: number): boolean => {
    const name = plain(readCommand(pid)[0] ?? '')
    return (proxies.test(name) || forwarders.test(name)) && holds(pid, listeners) === true
  }
  return others.some(isForwarder) ? 'forwarder' : 'unknown'
}

/** Whether the app accepts TCP connections on any port. */
export function listensItself(own: OwnProcesses): boolean {
  const listeners = readListenersQuickly()
  return [...own.all()].some((pid) => holds(pid, listeners) === true)
}

/** Undefined if the process's descriptors cannot be read. */
function holds(pid: number, listeners: readonly TcpListener[]): boolean | undefined {
  return readDescriptorTargets(pid)?.some((target) =>
    listeners.some((one) => one.socket === target)
  )
}

/** What a process runs. A script with a common name is known by its text, or else not at all. */
export function identify(pid: number): string | null {
  const command = readCommand(pid)
  const program = programOf(command)
  const script = scriptOf(command.slice(1))
  if (program?.includes(' ') !== true || !commonScripts.test(basename(script))) return program
  const text = readProc(`${pid}/${isAbsolute(script) ? 'root' : 'cwd'}/${script}`)
  return text === '' ? null : `${program} ${text}`
}

const scriptOf = (args: readonly string[]): string =>
  args.find((word) => !word.startsWith('-')) ?? ''

const plain = (path: string): string => basename(path).replaceAll(version, '').replace(/:$/, '')

/** The name of a command's program, without its folder and version. Null for a proxy or a shell. */
export function programOf([program = '', ...args]: readonly string[]): string | null {
  const name = plain(program)
  if (name === '' || proxies.test(name) || shells.test(name)) return null
  return interpreters.test(name) ? `${name} ${plain(scriptOf(args))}` : name
}

/** A process that has changed its title has all words in one argument. */
function readCommand(pid: number): readonly string[] {
  const words = readProc(`${pid}/cmdline`).split('\0').filter(Boolean)
  return words.length === 1 && words[0]?.includes(': ') === true ? words[0].split(' ') : words
}

export function hostOf({ address }: TcpListener): string {
  const ipv4 = /^(?:0{20}ffff)?(.{8})$/.exec(address)?.[1]
  if (ipv4 !== undefined) return Buffer.from(ipv4, 'hex').join('.')
  return new SocketAddress({ address: address.replaceAll(/.{4}(?!$)/g, '$&:'), family: 'ipv6' })
    .address
}

export const recheckMs = 1_000

export interface OtherCopyDeps {
  readonly pids: string
  /** The running main processes. On a read-only disk they have no PID files. */
  readonly appPids: () => readonly number[]
}

/** Keeps the workers of an exclusive app from starting beside those of a copy that the node does not run. */
export class OtherCopy {
  readonly #deps: OtherCopyDeps
  /** By address, who has held it in place of the app. A copy that restarts frees its port for a while. */
  readonly #holders = new Map<string, 'instance' | 'unknown'>()
  #app = { pids: '', sinceMs: 0 }
  /** Only a finding is kept, so that no worker starts on an old answer. */
  #last: { readonly address: string; readonly atMs: number } | null = null

  constructor(deps: OtherCopyDeps) {
    this.#deps = deps
  }

  /** A probed address at which another copy may answer, or null. */
  find({ addresses, startTimeoutMs }: ProbedPorts): string | null {
    const atMs = performance.now()
    if (this.#last !== null && atMs - this.#last.atMs < recheckMs / 2) return this.#last.address
    const roots = this.#deps.appPids()
    const pids = roots.join()
    if (pids === '' || pids !== this.#app.pids) this.#app = { pids, sinceMs: atMs }
    const isLate = atMs - this.#app.sinceMs >= startTimeoutMs
    const address = addresses.find((one) => this.#isTaken(one, roots, isLate)) ?? null
    this.#last = address === null ? null : { address, atMs }
    return address
  }

  #isTaken(address: string, roots: readonly number[], isLate: boolean): boolean {
    const listeners = listenersAt(address)
    const own = ownProcesses(this.#deps.pids, roots)
    if (listeners.length > 0) {
      const holder = findHolder(listeners, own)
      if (holder === 'app' || holder === 'forwarder') this.#holders.delete(address)
      else if (this.#holders.get(address) !== 'instance') this.#holders.set(address, holder)
    }
    const holder = this.#holders.get(address)
    // Until the app listens, its program may not even run yet, and nothing can be forwarding to it.
    return holder === 'instance' || (holder === 'unknown' && !isLate && !listensItself(own))
  }
}

// After a program without SO_REUSEADDR has stopped, Linux keeps its port for a minute, as long as
// its closed connections are in TIME_WAIT. Until then no version of it can start.

/** A start waits at most this long for its port: a minute of FIN_WAIT2, and one of TIME_WAIT. */
const waitMaxMs = 125_000
/** Ports from this number on are not waited for: the kernel chooses them anew for each process. */
const firstEphemeralPort = 32_768

interface Address {
  readonly host: string
  readonly port: number
}

/** Delays the starts of one process until the ports that it opens itself can be bound. */
export class LingeringPorts {
  /** The addresses on which its last stopped version listened. `ota.json` need not declare them. */
  #observed: readonly Address[] = []
  #waiting: { readonly sinceMs: number; lastMs: number } | null = null

  /** To be called before the process is stopped. */
  observe(pid: number): void {
    const open = new Set(
      [...withDescendants(pid)].flatMap((one) => readDescriptorTargets(one) ?? [])
    )
    this.#observed = readListenersQuickly()
      .filter(({ socket, port }) => open.has(socket) && port < firstEphemeralPort)
      .map((listener) => ({ host: hostOf(listener), port: listener.port }))
  }

  /** Whether the process must not start yet. `explain` is called once for each wait. */
  async mustWait(declared: readonly string[], explain: (text: string) => void): Promise<boolean> {
    const port = await findLingering([...declared.map(splitAddress), ...this.#observed])
    const nowMs = performance.now()
    if (port === null) this.#waiting = null
    else if (this.#waiting === null || nowMs - this.#waiting.lastMs > waitMaxMs) {
      this.#waiting = { sinceMs: nowMs, lastMs: nowMs }
      explain(
        `the start waits for port ${port}, which closed connections hold for a minute; SO_REUSEADDR in the app avoids this`
      )
    } else this.#waiting.lastMs = nowMs
    return this.#waiting !== null && nowMs - this.#waiting.sinceMs < waitMaxMs
  }
}

/** A port with a listener will not become free, and the start reports that. */
async function findLingering(addresses: readonly Address[]): Promise<number | null> {
  const listeners = addresses.length === 0 ? [] : readListenersQuickly()
  for (const { host, port } of addresses) {
    if (port === 0 || listeners.some((listener) => listener.port === port)) continue
    // With both options, a bind fails only if the closed sockets had neither.
    if (await isTaken({ host, port, reusePort: true })) return port
  }
  return null
}

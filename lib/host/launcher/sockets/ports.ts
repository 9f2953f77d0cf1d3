/** Chooses the app's private ports, and keeps traffic from them while another program may have them. */
import { createServer, type ListenOptions } from 'node:net'
import { namedPortVariable } from '../../../core/records/ota-json/commands.ts'
import {
  readDescriptorTargets,
  readListenersQuickly,
  readProc,
  withDescendants,
  type TcpListener
} from '../../system/proc.ts'
import { findTagged } from '../../system/process-tag.ts'

/** `chosen` are ports that are free but already promised. */
export async function freePort(chosen: readonly number[] = []): Promise<number> {
  return await new Promise((resolve, reject) => {
    const server = createServer()
    server.once('error', reject)
    server.listen({ host: '127.0.0.1', port: 0 }, () => {
      const bound = server.address()
      const port = typeof bound === 'object' && bound !== null ? bound.port : 0
      server.close(() => resolve(chosen.includes(port) ? freePort(chosen) : port))
    })
  })
}

export async function isTaken(address: ListenOptions): Promise<boolean> {
  return await new Promise((resolve) => {
    const server = createServer()
    server.once('error', (error: NodeJS.ErrnoException) => resolve(error.code === 'EADDRINUSE'))
    server.listen(address, () => server.close(() => resolve(false)))
  })
}

/** Whether any of these loopback ports is in use. */
async function someTaken(ports: readonly number[]): Promise<boolean> {
  for (const port of ports) if (await isTaken({ host: '127.0.0.1', port })) return true
  return false
}

/** Fills `${PORT}` and `${PORT_NAME}` into a text. */
export function portExpander(
  names: readonly string[],
  ports: Readonly<Record<string, number>>
): (text: string) => string {
  const variables = portVariables(names, ports)
  return (text) =>
    text.replace(/\$\{(PORT(?:_[A-Z0-9_]+)?)\}/g, (all, key) => variables[key] ?? all)
}

/** `PORT` is the first port; every port has its own name too. */
export function portVariables(
  names: readonly string[],
  ports: Readonly<Record<string, number>>
): Readonly<Record<string, string>> {
  const variables: Record<string, string> = {}
  for (const [index, name] of names.entries()) {
    const port = String(ports[name] ?? 0)
    if (index === 0) variables['PORT'] = port
    variables[namedPortVariable(name)] = port
  }
  return variables
}

/** Applies `fill` to the values of all variables but the `literal` ones. */
export function expandEnv(
  env: Readonly<Record<string, string>>,
  fill: (text: string) => string,
  literal: readonly string[] = []
): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(env).map(([name, value]) => [name, literal.includes(name) ? value : fill(value)])
  )
}

/** How often an app whose port was taken is started again on new ports, before that counts as a failure. */
const triesMax = 5
const minPollMs = 50
const maxPollMs = 5_000
/** A port without a visible listener gets traffic after this time, since the kernel may forward it. */
const blockMs = 60_000
/** After this many starts in a row whose port another program took, that program may be the app's helper. */
const helperTries = 3
/** Such a helper gets the traffic if the app still runs this long afterwards. */
const helperMs = 10_000
/** Programs that let a service of the host listen for them. */
const delegating = /^(?:docker|podman|nerdctl|systemd-run)/
/** The addresses that receive a connection to 127.0.0.1. */
const reachable = /^(?:0+|(?:0{20}ffff)?7f000001)$/

export interface GuardedProcess {
  readonly pid: number
  readonly tag?: number | undefined
  /** Its private ports on loopback. */
  readonly ports: readonly number[]
  /** Called when another program has one of them. */
  readonly stop: () => void
}

/**
 * Keeps traffic from reaching the wrong program. The app's private port is free between the moment
 * it is chosen and the moment the app binds it, and again after the app exits, so another program
 * could take it. The guard blocks a port until the app is seen to hold it, and notices if another
 * program holds it instead.
 */
export class PortGuard {
  /** The ports that must get no connection now. */
  readonly blocked = new Set<number>()
  readonly #onChange: () => void
  #app: GuardedProcess | null = null
  #unverified: readonly number[] = []
  /** The previous process's ports. The `hold` proxy learns of a new route after a new block. */
  #former: readonly number[] = []
  #startedMs = 0
  #takenMs: number | null = null
  #tries = 0
  #timer: NodeJS.Timeout | undefined

  /** `onChange` is called after `blocked` has changed. */
  constructor(onChange: () => void) {
    this.#onChange = onChange
  }

  /** Resets the count of attempts. Call it when a daemon asks for a new start. */
  reset(): void {
    this.#tries = 0
  }

  watch(app: GuardedProcess): void {
    this.#former =
      app.ports.length === 0 ? [] : [...this.blocked].filter((port) => !app.ports.includes(port))
    this.#app = app
    this.#unverified = app.ports
    this.#startedMs = performance.now()
    this.#takenMs = null
    // The public port is always listed, unless this system does not show its sockets.
    const canSee = app.ports.length > 0 && readListenersQuickly().length > 0
    this.#block(canSee ? app.ports : [])
    if (canSee) this.#schedule()
  }

  /** After a probe has passed: whether the answer can only have come from the app. */
  confirm(): boolean {
    this.#check()
    if (this.#app === null || this.#takenMs !== null) return false
    this.#block([])
    return true
  }

  onExit(): void {
    clearTimeout(this.#timer)
    this.#former = []
    if (this.#app !== null) this.#block(this.#app.ports)
    this.#app = null
  }

  /** After an exit: `retry` on new ports, `taken` if that keeps failing, or null for another cause. */
  async explainExit(output: string, hasServed: boolean): Promise<'retry' | 'taken' | null> {
    const ports = hasServed ? [] : this.#unverified
    const hasOtherOwner = this.#takenMs !== null || (await someTaken(ports))
    // An outgoing connection can hold a port for just a moment.
    const isReported = ports.some((port) => reportsInUse(output, port))
    if ((hasOtherOwner || isReported) && this.#tries++ < triesMax) return 'retry'
    this.reset()
    return hasOtherOwner ? 'taken' : null
  }

  #schedule(): void {
    const ageMs = performance.now() - this.#startedMs
    const poll = (): void => {
      this.#check()
      if (this.#takenMs === null && ageMs >= blockMs) this.#block([])
      if (this.#unverified.length > 0) this.#schedule()
    }
    this.#timer = setTimeout(poll, Math.min(maxPollMs, minPollMs + ageMs / 50)).unref()
  }

  #check(): void {
    const app = this.#app
    if (app === null || this.#unverified.length === 0) return
    const mayBeHelper = this.#tries + 1 >= helperTries
    if (this.#takenMs !== null && !mayBeHelper) return
    const bound = listenersOn(this.#unverified)
    // A socket can move between the app's processes, or close, while they are read.
    const hasOtherOwner = isForeign(bound, app) && isForeign(listenersOn(this.#unverified), app)
    const nowMs = performance.now()
    if (hasOtherOwner && (!mayBeHelper || nowMs - (this.#takenMs ?? nowMs) < helperMs)) {
      this.#takenMs ??= nowMs
      this.#block(app.ports)
      if (!mayBeHelper) app.stop()
    } else if (bound.length > 0) {
      const wasTaken = this.#takenMs !== null
      this.#takenMs = null
      this.#unverified = this.#unverified.filter((port) => bound.every((on) => on.port !== port))
      this.#block(this.#unverified.filter((port) => wasTaken || this.blocked.has(port)))
    }
  }

  #block(current: readonly number[]): void {
    const ports = [...this.#former, ...current]
    if (ports.join() === [...this.blocked].join()) return
    this.blocked.clear()
    for (const port of ports) this.blocked.add(port)
    this.#onChange()
  }
}

function listenersOn(ports: readonly number[]): readonly TcpListener[] {
  return readListenersQuickly().filter(
    ({ port, address }) => ports.includes(port) && reachable.test(address)
  )
}

/** Whether one of the sockets is certainly not the app's. */
function isForeign(listeners: readonly TcpListener[], { pid, tag }: GuardedProcess): boolean {
  const sockets = new Set(listeners.map(({ socket }) => socket))
  const areHeldBy = (pids: Iterable<number>): boolean => {
    for (const member of pids) {
      const targets = readDescriptorTargets(member)
      if (targets === null || delegating.test(readProc(`${member}/comm`))) return true
      for (const target of targets) sockets.delete(target)
      if (sockets.size === 0) return true
    }
    return false
  }
  if (sockets.size === 0 || areHeldBy(withDescendants(pid))) return false
  // Only now, because this reads every process of the host.
  return !areHeldBy(tag === undefined ? [] : findTagged(tag))
}

function reportsInUse(output: string, port: number): boolean {
  const number = new RegExp(`\\b${port}\\b`)
  // oxlint-disable-next-line messages/no-matching -- This is the app's output.
  return output.split('\n').some((line) => /EADDRINUSE|in use/i.test(line) && number.test(line))
}

/** Spawns an app process with its sockets, control stream and environment. */
import { spawn, type ChildProcess } from 'node:child_process'
import { Socket } from 'node:net'
import type { Readable } from 'node:stream'
import { noop } from '../../../core/base/noop.ts'
import { outputFlushed, spawnWithOutput, type OutputPipes } from '../../system/output-pipes.ts'
import { expandEnv, portExpander, portVariables } from '../sockets/ports.ts'
import type { PassOptions, SpawnOrder } from '../types.ts'

const firstSocket = 3
/** The PID is known only inside the process; `exec` preserves it. */
const exportPid = 'LISTEN_PID=$$; export LISTEN_PID; exec "$@"'

/** A command wrapped in privilege-dropping tools, with IDs for `spawn`. */
export interface ConfinedCommand {
  readonly argv: readonly string[]
  /** Replaces the app's environment. */
  readonly env?: Readonly<Record<string, string>>
  readonly uid?: number
  readonly gid?: number
  /** Identifies all of its descendants; see `newProcessTag`. */
  readonly tag?: number
}

/** What a command gets besides its arguments. */
interface CommandContext {
  readonly env: Readonly<Record<string, string>>
  /** The number of descriptors from 3 on that it inherits. */
  readonly descriptors: number
}

/** `prefix` runs on the host, with the privileges that remain. */
export type Confine = (
  argv: readonly string[],
  context: CommandContext,
  prefix: readonly string[]
) => ConfinedCommand

export interface StartOptions {
  readonly order: SpawnOrder
  readonly ports: Readonly<Record<string, number>>
  /** The new incarnation number, or the last one for a waiting process. */
  readonly incarnation: number
  /** Descriptor of a listening socket; undefined: not held. */
  readonly socket: (name: string) => number | undefined
  readonly pipes: OutputPipes
  readonly output: (bytes: Uint8Array) => void
  readonly confine: (argv: readonly string[], context: CommandContext) => ConfinedCommand
}

export interface Started {
  readonly child: ChildProcess
  /** Its stdout and stderr. */
  readonly output: readonly Readable[]
  readonly tag: number | undefined
  /** Our end of its control stream, or of the socket of `outlivesCommand`; otherwise null. */
  readonly stream: Socket | null
}

export const defaultPassOptions: PassOptions = {
  level: 0,
  mode: 'live',
  sockets: [],
  watchdogMs: 0
}

/**
 * Starts an app process in its own group. From descriptor 3 on, it inherits only its sockets, its
 * control stream and the spare copies of its sockets, in that order.
 */
export function startProcess(options: StartOptions): Started {
  const { order, ports, socket, confine } = options
  const pass = order.pass ?? defaultPassOptions
  const hasStream = pass.level === 2
  const status = order.container?.outlivesCommand ? ['pipe' as const] : []
  const fill = portExpander(order.ports, ports)
  const count = pass.level === 0 ? 0 : pass.sockets.length
  const inherited = (descriptor: StartOptions['socket']): readonly (number | 'pipe')[] => [
    ...descriptors(pass, descriptor),
    ...(hasStream ? ['pipe' as const] : []),
    ...spareRounds(pass, descriptor)
  ]
  const command = (order.container ?? order).argv.map(fill)
  const needsPid = count > 0 && order.container === undefined
  const inner = needsPid ? ['/bin/sh', '-c', exportPid, 'sh', ...command] : command
  const own = expandEnv(order.env, fill, order.literalEnv)
  const portEnv = portVariables(order.ports, ports)
  // As under Docker, an isolated container keeps a `PORT` of its own.
  const withPorts = order.container?.isolation ? { ...portEnv, ...own } : { ...own, ...portEnv }
  const context = {
    env: { ...withPorts, ...variables(options, count) },
    descriptors: inherited(() => 0).length
  }
  const { argv, env = context.env, uid, gid, tag } = confine(inner, context)
  const [program = '', ...args] = argv
  const { child, streams: output } = spawnWithOutput(options.pipes, (pipes) =>
    spawn(program, args, {
      uid,
      gid,
      cwd: order.cwd,
      env,
      detached: true,
      stdio: ['ignore', ...pipes, ...inherited(socket), ...status]
    })
  )
  // Output errors of an exiting app are ignored.
  for (const stream of output) stream.on('data', options.output).on('error', noop)
  // For lack of descriptors, `spawn` can return a child without streams, which then emits an error.
  const stream = child.pid === undefined ? null : child.stdio[firstSocket + count]
  return { child, output, tag, stream: stream instanceof Socket ? stream : null }
}

/** Lets a process outlive the launcher. `cat` discards its output to prevent SIGPIPE. */
export function detachProcess(started: Started): void {
  for (const stream of started.output) {
    if (stream.destroyed) continue
    const reader = spawn('cat', [], { detached: true, stdio: [stream, 'ignore', 'ignore'] })
    reader.on('error', noop).unref()
  }
  for (const stream of started.output) stream.destroy()
  started.child.unref()
}

/** After an exit: reads the rest, then closes pipes that a process outside the group may hold. */
export async function closeOutput({ output }: Started): Promise<void> {
  await outputFlushed(output)
  for (const stream of output) stream.destroy()
}

function descriptors(
  { level, sockets }: PassOptions,
  socket: (name: string) => number | undefined
): readonly number[] {
  if (level === 0) return []
  return sockets.map(({ name }) => {
    const fd = socket(name)
    if (fd === undefined) throw new Error(`no socket is held for "${name}"`)
    return fd
  })
}

/** Full rounds over the sockets in order, as many as the socket with the most spares asks for. */
function spareRounds(
  pass: PassOptions,
  socket: (name: string) => number | undefined
): readonly number[] {
  if (pass.level < 2) return []
  const rounds = Math.max(0, ...pass.sockets.map((entry) => entry.spares))
  const round = descriptors(pass, socket)
  return Array.from({ length: rounds }, () => round).flat()
}

function variables(
  { order, incarnation }: StartOptions,
  count: number
): Readonly<Record<string, string>> {
  const pass = order.pass ?? defaultPassOptions
  const stream = firstSocket + count
  const spares = spareRounds(pass, () => 0).map((_, index) => stream + 1 + index)
  const names = pass.sockets.map(({ name }) => name)
  return {
    OTA_INCARNATION: String(incarnation),
    ...(count === 0 ? {} : { LISTEN_FDS: String(count), LISTEN_FDNAMES: names.join(':') }),
    ...(pass.level === 2 ? { OTA_FD: String(stream) } : {}),
    ...(spares.length > 0 ? { OTA_SPARE_FDS: spares.join(',') } : {}),
    ...(pass.watchdogMs > 0 ? { WATCHDOG_USEC: String(pass.watchdogMs * 1_000) } : {})
  }
}

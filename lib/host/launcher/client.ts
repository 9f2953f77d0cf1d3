/** The daemon's client for the launcher's socket, and what it may expect of an older launcher. */
import { connect, type Socket } from 'node:net'
import { isOtaError, OtaError } from '../../core/base/errors.ts'
import { launcherLineBytesMax } from '../../core/base/limits.ts'
import { isAtLeast } from '../../core/base/parse.ts'
import { inBackground } from '../../core/base/resource.ts'
import type { SlotName } from '../../core/cutover/state.ts'
import { onLines, sendLine, socketPath } from './unix-socket.ts'
import type { CommandFields, CommandName, CommandReply } from './requests.ts'
import type { LauncherEvent, LauncherView, SlotView } from './types.ts'

const requestTimeoutMs = 30_000

/** The fields may be left out if the command requires none. */
type RequestArguments<Name extends CommandName> =
  object extends CommandFields<Name>
    ? [fields?: CommandFields<Name>, extraMs?: number]
    : [fields: CommandFields<Name>, extraMs?: number]

/** An error response from the launcher. */
export class LauncherRefusal extends Error {
  override readonly name = 'LauncherRefusal'
  readonly errno: string

  constructor(message: string, errno: string) {
    super(message)
    this.errno = errno
  }
}

/**
 * The result of a request, or null if the launcher is gone, does not answer or refuses. A launcher
 * that is too old for a request refuses it.
 */
export async function unlessRefused<T>(reply: Promise<T>): Promise<T | null> {
  try {
    return await reply
  } catch (error) {
    if (error instanceof LauncherRefusal || isOtaError(error, 'TIMEOUT')) return null
    throw error
  }
}

export async function isLauncherListening(folder: string): Promise<boolean> {
  const socket = connect(socketPath(folder, 'launcher.sock'))
  return await new Promise<boolean>((resolve) => {
    socket.on('error', () => resolve(false)).on('connect', () => resolve(true))
  }).finally(() => socket.destroy())
}

/**
 * Asks the launcher to start the installed release by itself. False if it is too old for that. One
 * without a socket has done so already.
 */
export async function requestFallback(folder: string): Promise<boolean> {
  const socket = connect(socketPath(folder, 'launcher.sock'))
  return await new Promise<boolean>((resolve) => {
    socket.on('error', () => resolve(true)).on('close', () => resolve(false))
    socket.setTimeout(requestTimeoutMs, () => resolve(false))
    onLines(socket, ({ ok }) => resolve(ok === true))
    // Without `hello`, which would keep an older launcher from ever starting the app.
    sendLine(socket, { id: 1, do: 'fall-back' })
  }).finally(() => socket.destroy())
}

/** The daemon's end of `run/launcher.sock`. */
export class LauncherClient {
  readonly #socket: Socket
  readonly #pending = new Map<number, (reply: Record<string, unknown>) => void>()
  #lastId = 0
  #closed = false

  private constructor(socket: Socket) {
    this.#socket = socket
  }

  /**
   * Connects and takes control. Throws `INTERNAL` if the launcher is unreachable. `onLost` is
   * called once when the connection drops.
   */
  static async open(
    folder: string,
    onEvent: (event: LauncherEvent) => void,
    onLost: () => void
  ): Promise<{ client: LauncherClient; view: LauncherView }> {
    const socket = connect(socketPath(folder, 'launcher.sock'))
    await new Promise<void>((resolve, reject) => {
      socket.once('connect', resolve)
      socket.once('error', (cause) => {
        const hint = 'the daemon is started by `ota-node run`, not by hand'
        reject(new OtaError('INTERNAL', 'cannot reach the launcher', { cause, hint }))
      })
    })
    const client = new LauncherClient(socket)
    socket.on('error', () => socket.destroy())
    socket.on('close', () => {
      const wasOpen = !client.#closed
      client.#fail()
      if (wasOpen) onLost()
    })
    onLines(socket, (value) => client.#onMessage(value, onEvent))
    return { client, view: await client.request('hello', { proto: [1, 1] }) }
  }

  /** Sends a request. Throws `LauncherRefusal`, or `TIMEOUT` after 30 s plus `extraMs`. */
  async request<Name extends CommandName>(
    command: Name,
    ...[fields, extraMs = 0]: RequestArguments<Name>
  ): Promise<CommandReply<Name>> {
    const id = ++this.#lastId
    const request = { ...fields, id, do: command }
    // At a longer line, the launcher would close the connection.
    if (JSON.stringify(request).length > launcherLineBytesMax) {
      const text = `the request "${command}" is too long for the launcher`
      throw new LauncherRefusal(text, 'E2BIG')
    }
    const reply = await new Promise<Record<string, unknown>>((resolve, reject) => {
      const timer = setTimeout(() => {
        this.#pending.delete(id)
        reject(new OtaError('TIMEOUT', `the launcher did not answer "${command}"`))
      }, requestTimeoutMs + extraMs)
      this.#pending.set(id, (value) => {
        clearTimeout(timer)
        resolve(value)
      })
      if (this.#closed) this.#fail()
      else sendLine(this.#socket, request)
    })
    // Cast: the launcher is our own program, and `hello` has checked its protocol version.
    if (reply['ok'] === true) return reply as CommandReply<Name>
    throw new LauncherRefusal(String(reply['error']), String(reply['errno']))
  }

  /** Slots, ports, pids, traffic and lost requests, as the launcher knows them. */
  async view(): Promise<LauncherView> {
    return await this.request('list')
  }

  /** Null if the slot is empty or the launcher is stopping. */
  async slot(name: SlotName): Promise<SlotView | null> {
    return (await unlessRefused(this.view()))?.slots[name] ?? null
  }

  /** Sends a request without waiting. A lost launcher is reported through `onLost`. */
  notify<Name extends CommandName>(command: Name, ...rest: RequestArguments<Name>): void {
    unlessRefused(this.request(command, ...rest)).catch(inBackground)
  }

  async close(): Promise<void> {
    this.#closed = true
    this.#socket.destroy()
    await Promise.resolve()
  }

  #onMessage(value: Record<string, unknown>, onEvent: (event: LauncherEvent) => void): void {
    const { id, ev } = value
    if (typeof id === 'number') {
      this.#pending.get(id)?.(value)
      this.#pending.delete(id)
    }
    // The launcher's events are trusted.
    else if (typeof ev === 'number') onEvent(value as unknown as LauncherEvent)
  }

  #fail(): void {
    this.#closed = true
    for (const reply of this.#pending.values()) {
      reply({ ok: false, error: 'the launcher is gone', errno: 'EPIPE' })
    }
    this.#pending.clear()
  }
}

/** The last version that changed the launcher in a way that is worth a restart. */
const wantedVersion = '0.35.0'

/**
 * `fixed-addresses`: it cannot change the addresses that it serves.
 * `unfit`: it would ignore settings in a request to start an app, and so may only keep the installed app running.
 */
export type LauncherAge = 'current' | 'older' | 'fixed-addresses' | 'unfit'

export const oldLauncherWarning =
  'the running launcher is older than the daemon: update the package and restart ota-node'

export function launcherAge({ version, stopSettings }: LauncherView): LauncherAge {
  if (stopSettings !== true) return 'unfit'
  if (version === undefined) return 'fixed-addresses'
  return isAtLeast(version, wantedVersion) ? 'current' : 'older'
}

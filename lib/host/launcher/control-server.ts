import { once } from 'node:events'
import { chmodSync, rmSync } from 'node:fs'
import { createServer, type Server, type Socket } from 'node:net'
import { errorCode } from '../../core/base/errors.ts'
import { noop } from '../../core/base/noop.ts'
import type { LauncherEvent, LauncherEventDraft } from './types.ts'
import { onLines, sendLine } from './unix-socket.ts'

/** Events retained for replay to a reconnecting daemon. */
const eventsMax = 1_000

/** Protocol versions this launcher speaks. */
const PROTOCOL = { low: 1, high: 1 } as const

/** Only the controlling connection may send other commands. */
const openCommands = new Set(['list', 'fall-back'])

/** Handles a request. A thrown error becomes the response's `error` and `errno`. */
export type LauncherRequestHandler = (
  command: string,
  request: Record<string, unknown>
) => Promise<object> | object

/**
 * Serves `run/launcher.sock` to one daemon at a time. `hello` takes control, closes the previous
 * connection and replays the events after its `from`.
 */
export class LauncherServer {
  readonly #handler: LauncherRequestHandler
  readonly #server: Server
  #events: LauncherEvent[] = []
  #last = 0
  #controller: Socket | null = null
  /** How often a daemon took control. */
  terms = 0

  constructor(handler: LauncherRequestHandler) {
    this.#handler = handler
    // A failed `accept` must not end the launcher.
    this.#server = createServer((socket) => this.#serve(socket)).on('error', noop)
  }

  get isListening(): boolean {
    return this.#server.listening
  }

  /** Can be called again after a failure. */
  async listen(path: string): Promise<void> {
    if (this.isListening) return
    rmSync(path, { force: true })
    await once(this.#server.listen(path), 'listening')
    // The folder has mode 0700, so no other user could connect before the chmod.
    chmodSync(path, 0o600)
  }

  emit(draft: LauncherEventDraft): void {
    const event: LauncherEvent = { ev: ++this.#last, ...draft }
    this.#events.push(event)
    if (this.#events.length > eventsMax) this.#events = this.#events.slice(-eventsMax)
    if (this.#controller !== null) sendLine(this.#controller, event)
  }

  close(): void {
    this.#controller?.destroy()
    this.#server.close()
  }

  #serve(socket: Socket): void {
    socket.on('error', () => socket.destroy())
    socket.on('close', () => {
      if (this.#controller === socket) this.#controller = null
    })
    onLines(socket, (request) => {
      const { do: command, id } = request
      if (typeof command !== 'string' || typeof id !== 'number') socket.destroy()
      else void this.#respond(socket, command, { ...request, id })
    })
  }

  async #respond(
    socket: Socket,
    command: string,
    request: Record<string, unknown> & { readonly id: number }
  ): Promise<void> {
    const { id } = request
    if (command === 'hello') this.#takeControl(socket, request)
    if (!openCommands.has(command) && this.#controller !== socket) {
      sendLine(socket, { id, ok: false, error: 'say hello first', errno: 'NOT_IN_CONTROL' })
      return
    }
    try {
      const answer = await this.#handler(command, request)
      sendLine(socket, { id, ok: true, last: this.#last, ...answer })
    } catch (error) {
      const errno = errorCode(error) ?? 'INTERNAL'
      sendLine(socket, { id, ok: false, error: String(error), errno })
    }
  }

  #takeControl(socket: Socket, { proto, from }: Record<string, unknown>): void {
    const [low, high] = Array.isArray(proto) ? proto : [0, 0]
    if (!(Number(low) <= PROTOCOL.high && PROTOCOL.low <= Number(high))) return
    if (this.#controller !== null && this.#controller !== socket) this.#controller.destroy()
    this.#controller = socket
    this.terms++
    if (typeof from !== 'number') return
    for (const event of this.#events) if (event.ev > from) sendLine(socket, event)
  }
}

/**
 * Answers the signers' requests to send logs, restart the app, stop a job or the release command, or move
 * this node to another invite. It runs no command of theirs.
 */
import { alloc, equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { evictOldest } from '../../core/base/collections.ts'
import { errorMessage, isOtaError, orNull } from '../../core/base/errors.ts'
import type { Clock, Random } from '../../core/base/ports.ts'
import { MINUTE } from '../../core/base/units.ts'
import {
  answerSigningInput,
  encodeRemoteReply,
  type RemoteRequest
} from '../../core/records/frames/remote.ts'
import { sign, type KeyPair } from '../../core/trust/keys.ts'
import { seal } from '../../core/trust/private/box.ts'
import type { RemoteExchange } from '../../net/gossip/status/remote-exchange.ts'
import { routeMs } from '../../net/gossip/status/signed-requests.ts'
import { streamLogs, type LogStreamDeps, type Reply } from './log-stream.ts'

const ticketMs = 2 * MINUTE

interface RestartDeps {
  readonly clock: Clock
  readonly random: Random
  /** Rejects with the reason if the app has not restarted. A text that it returns is sent. */
  readonly restart: () => Promise<unknown>
}

/** A request must quote a random ticket, which lasts two minutes and no longer than this process. */
export class RestartTickets {
  readonly #deps: RestartDeps
  #open: { readonly ticket: Bytes; readonly untilMs: number } | null = null
  #used: { readonly ticket: Bytes; reply: Reply } | null = null

  constructor(deps: RestartDeps) {
    this.#deps = deps
  }

  /** A repeated request learns how its restart is going. `onEnd` gets the result of a new one. */
  handle(ticket: Bytes | null, onEnd: (reply: Reply) => void): Reply {
    const { clock, random, restart } = this.#deps
    if (ticket !== null && this.#used !== null && equal(ticket, this.#used.ticket))
      return this.#used.reply
    if (this.#open === null || clock.steadyMs() >= this.#open.untilMs)
      this.#open = { ticket: random.fill(alloc(16)), untilMs: clock.steadyMs() + ticketMs }
    if (ticket === null || !equal(ticket, this.#open.ticket))
      return { state: 'ticket', ticket: this.#open.ticket }
    const used: { readonly ticket: Bytes; reply: Reply } = {
      ticket,
      reply: { state: 'restarting' }
    }
    this.#open = null
    this.#used = used
    restart().then(
      (message) =>
        onEnd(
          (used.reply = { state: 'restarted', ...(typeof message === 'string' && { message }) })
        ),
      (error: unknown) =>
        onEnd(
          (used.reply = {
            state: isOtaError(error, 'NOTHING_TO_DO') ? 'unneeded' : 'failed',
            message: errorMessage(error)
          })
        )
    )
    return used.reply
  }
}

const streamsMax = 4
const sessionsMax = 64

export interface RemoteServiceDeps extends Pick<LogStreamDeps, 'read' | 'hide'> {
  readonly clock: Clock
  readonly random: Random
  readonly network: Bytes
  readonly pair: KeyPair
  readonly channel: string
  readonly exchange: Pick<RemoteExchange, 'serve' | 'answer'>
  /** Why the operator's policy or the current trust forbids the request, or null. */
  readonly refusalOf: (request: RemoteRequest) => string | null
  readonly restart: () => Promise<unknown>
  readonly stopRuns: (process: string) => Promise<unknown>
  readonly move: (grant: Bytes) => Promise<void>
}

interface Session {
  /** The session's latest request. Answers travel back through the peers that relayed it. */
  request: RemoteRequest
  untilMs: number
  seq: number
}

export class RemoteService {
  readonly #deps: RemoteServiceDeps
  readonly #tickets: RestartTickets
  /** By name of the job to stop, so that no request gets the result for another job. */
  readonly #stopTickets = new Map<string, RestartTickets>()
  readonly #sessions = new Map<string, Session>()
  readonly #closing = new AbortController()
  #streams = 0
  /** Moves write the same files, so they run in turn. */
  #moves = Promise.resolve()

  constructor(deps: RemoteServiceDeps) {
    this.#deps = deps
    this.#tickets = new RestartTickets(deps)
    deps.exchange.serve((request) => this.#handle(request))
  }

  close(): void {
    this.#closing.abort()
  }

  #handle(request: RemoteRequest): void {
    const { clock, pair, channel, refusalOf } = this.#deps
    const { node, action } = request
    const isMeant =
      node === null
        ? action === 'logs' && (request.channel ?? channel) === channel
        : equal(node, pair.key)
    if (!isMeant || this.#closing.signal.aborted) return
    const name = toHex(request.session)
    const known = this.#sessions.get(name)
    const isOver = known !== undefined && request.follows && clock.steadyMs() >= known.untilMs
    const session = Object.assign(known ?? { seq: 0 }, {
      request,
      untilMs: clock.steadyMs() + routeMs
    })
    this.#sessions.set(name, session)
    evictOldest(this.#sessions, sessionsMax)
    const send = (reply: Reply): void => this.#send(session, reply)
    const message = refusalOf(request)
    if (message !== null) send({ state: 'refused', message })
    else if (action === 'restart') send(this.#tickets.handle(request.ticket, send))
    else if (request.process !== undefined)
      send(this.#ticketsFor(request.process).handle(request.ticket, send))
    else if (request.grant !== undefined) this.#move(request.grant, send)
    else if (known === undefined || isOver)
      this.#stream(session, isOver ? { ...request, lines: 0 } : request)
  }

  #ticketsFor(process: string): RestartTickets {
    const restart = async (): Promise<unknown> => await this.#deps.stopRuns(process)
    const tickets = this.#stopTickets.getOrInsertComputed(
      process,
      () => new RestartTickets({ ...this.#deps, restart })
    )
    evictOldest(this.#stopTickets, sessionsMax)
    return tickets
  }

  #move(grant: Bytes, send: (reply: Reply) => void): void {
    this.#moves = this.#moves
      .then(async () => await this.#deps.move(grant))
      .then(
        () => send({ state: 'moved' }),
        (error: unknown) => send({ state: 'failed', message: errorMessage(error) })
      )
  }

  #stream(session: Session, request: RemoteRequest): void {
    const { clock, refusalOf } = this.#deps
    const { signal } = this.#closing
    const send = (reply: Reply): void => this.#send(session, reply)
    if (this.#streams >= streamsMax)
      return send({
        state: 'refused',
        message: `${streamsMax} commands are reading its logs; try again in a minute`
      })
    const isWanted = (): boolean =>
      !signal.aborted && clock.steadyMs() < session.untilMs && refusalOf(session.request) === null
    this.#streams++
    streamLogs({ ...this.#deps, send, isWanted, signal }, request)
      .finally(() => this.#streams--)
      .catch((error: unknown) => send({ state: 'failed', message: errorMessage(error) }))
  }

  #send(session: Session, reply: Reply): void {
    const { clock, network, pair, exchange, hide } = this.#deps
    const { id, session: reader } = session.request
    const defaults = { ticket: null, skippedBytes: 0, lines: [] }
    const own = { node: pair.key, seq: session.seq++, nowMs: Math.floor(clock.wallMs()) }
    const bytes = encodeRemoteReply({
      ...defaults,
      ...reply,
      ...own,
      message: hide(reply.message ?? '')
    })
    const sealed = orNull(() => seal(bytes, reader), 'BAD_KEY')
    if (sealed === null || this.#closing.signal.aborted) return
    const answer = { id, node: pair.key, sealed }
    exchange.answer({ ...answer, signature: sign(answerSigningInput(network, answer), pair) })
  }
}

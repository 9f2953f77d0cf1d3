import type Hypercore from 'hypercore'
import { assert } from '../base/assert.ts'
import type { Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { noop } from '../base/noop.ts'
import { SECOND } from '../base/units.ts'
import { translated } from './failure.ts'
import type { MakeRelief, Relief } from './mirror/relief.ts'
import { Asking } from './peers/asking.ts'
import { Shelf } from './peers/shelf.ts'
import { Sources, type SourcePorts } from './peers/sources.ts'

/** How often the peers are looked over. */
const lookEveryMs = 250
/** With another way left, one that gives no block in this time is left. */
const patienceMs = 15 * SECOND
/** The same, where every connected peer was asked and none shows a block that is missing. */
const hopelessMs = 2 * SECOND

export interface FetchOptions {
  /** No block within this time ends the fetch; what came stays and is not asked again. */
  readonly stallMs: number
  readonly signal: AbortSignal | undefined
  /** A block came (its bytes), or the peers were looked over (0). */
  readonly onBytes: (bytes: number) => void
  /** Who is asked where no peer gives anything; nobody unless told. */
  readonly relief?: MakeRelief | undefined
}

/** What is asked for now, and how much of it is here. */
export interface Need {
  readonly blocks: number
  readonly blocksNeeded: number
  /** Stored bytes that still have to come; an estimate where single sizes are not known. */
  readonly bytesLeft: number
  readonly peers: number
}

interface Wait {
  readonly index: number
  readonly sinceMs: number
  /** Fails after this time whatever else comes. */
  readonly withinMs: number
  readonly came: Promise<Bytes>
  readonly fail: (error: unknown) => void
  readonly give: (block: Bytes) => void
}

/** One core being fetched, sparse: what is needed is asked for, the rest never. */
export class Fetch {
  readonly #ports: Omit<SourcePorts, 'onBroken'>
  readonly #core: Hypercore
  readonly #options: FetchOptions
  readonly #sources: Sources
  readonly #asking: Asking
  readonly #shelf = new Shelf()
  readonly #waits = new Set<Wait>()
  readonly #relief: Relief | null
  /** When a block came last, and when one came from a peer. */
  #blockMs: number
  #peerMs: number
  readonly #onAbort = (): void => this.stop(this.#options.signal?.reason)
  #cancelLook: () => void = noop
  #needed = 0
  #average = 0
  #isLastWay = true
  #isLooking = false
  #stopped: unknown = null
  #closed = false

  /** `core` is ready, and closed by `close`. */
  constructor(ports: Omit<SourcePorts, 'onBroken'>, core: Hypercore, options: FetchOptions) {
    this.#ports = ports
    this.#core = core
    this.#options = options
    this.#blockMs = this.#peerMs = ports.clock.steadyMs()
    const broken = (error: unknown): void => this.stop(error)
    this.#sources = new Sources({ ...ports, onBroken: broken }, core)
    const came = (index: number, block: Bytes): void => {
      this.#asking.forget(index)
      this.#came(index, block)
    }
    this.#asking = new Asking(
      {
        clock: ports.clock,
        isLeft: (peer) => this.#sources.isLeft(peer),
        came: (index, block, from) => {
          this.#peerMs = ports.clock.steadyMs()
          this.#sources.noteBlock(from, block.byteLength)
          this.#came(index, block)
        }
      },
      core
    )
    this.#relief = options.relief?.(core, { came, broken, onAlarm: ports.onAlarm }) ?? null
    core.on('close', () => this.stop(closedError()))
    options.signal?.addEventListener('abort', this.#onAbort, { once: true })
  }

  get need(): Need {
    return {
      blocks: this.#needed - this.#asking.missing.size,
      blocksNeeded: this.#needed,
      bytesLeft: Math.round(this.#asking.missing.size * this.#average),
      peers: this.#sources.answering.length
    }
  }

  /** Whether there is another way to the same tree: then this one need not be waited for long. */
  set isLastWay(isLast: boolean) {
    this.#isLastWay = isLast
  }

  /**
   * A block, from disk or from a peer. `NO_PEERS`, `TIMEOUT`, or the reason of the signal;
   * `withinMs` bounds this one wait.
   */
  async block(index: number, withinMs = Infinity): Promise<Bytes> {
    try {
      const held = this.#shelf.read(index) ?? (await this.here(index, withinMs))
      if (held !== null) return held
      const block = await this.#core.get(index, { wait: false })
      assert(block !== null, 'a block that is held can be read')
      this.#shelf.wasRead(index, block)
      return block
    } catch (error) {
      this.#options.signal?.throwIfAborted()
      throw translated(error, `fetch block ${index}`)
    }
  }

  /** Waits until a block is stored; the block itself if it had to come. Errors of `block`. */
  async here(index: number, withinMs = Infinity): Promise<Bytes | null> {
    if (this.#stopped !== null) throw this.#stopped
    if (await this.#core.has(index)) return null
    const wait = this.#wait(index, withinMs)
    try {
      // It may have come between the look and the wait.
      return (await this.#core.has(index)) ? null : await wait.came
    } finally {
      this.#waits.delete(wait)
    }
  }

  /** Asks for all of these, in ascending order; `block` then waits for them one by one. */
  async ask(blocks: readonly number[], average: number): Promise<void> {
    const missing = await this.missing(blocks)
    if (this.#closed || this.#stopped !== null) return
    this.#needed = blocks.length
    this.#average = average
    if (missing.length > 0) this.#start()
    this.#asking.want(missing, average)
  }

  /** Those of `blocks` that are not held. */
  async missing(blocks: readonly number[]): Promise<readonly number[]> {
    const missing: number[] = []
    for (const index of blocks) if (!(await this.#core.has(index))) missing.push(index)
    return missing
  }

  /** Asks for nothing more, and ends every wait with `error`. */
  stop(error: unknown): void {
    this.#stopped ??= error
    this.#asking.close()
    for (const wait of this.#waits) wait.fail(error)
    this.#waits.clear()
  }

  async close(): Promise<void> {
    this.#closed = true
    this.#options.signal?.removeEventListener('abort', this.#onAbort)
    this.#cancelLook()
    this.#relief?.close()
    this.#asking.close()
    await this.#core.close()
  }

  /** Peers are looked for only once something is missing. */
  #start(): void {
    if (this.#isLooking || this.#closed || this.#stopped !== null) return
    this.#isLooking = true
    this.#sources.start()
    this.#look()
  }

  #wait(index: number, withinMs: number): Wait {
    let [give, fail]: [Wait['give'], Wait['fail']] = [noop, noop]
    const came = new Promise<Bytes>((resolve, reject) => {
      give = resolve
      fail = reject
    })
    // Whoever waits hears of it; who found the block on disk does not care.
    came.catch(noop)
    const wait = { index, sinceMs: this.#ports.clock.steadyMs(), withinMs, came, give, fail }
    this.#waits.add(wait)
    this.#start()
    this.#asking.wantFirst(index)
    return wait
  }

  #look(): void {
    if (this.#closed) return
    this.#cancelLook = this.#ports.clock.after(lookEveryMs, () => this.#look())
    this.#sources.look(this.#asking.missing, this.need.bytesLeft, this.#waits.size > 0)
    this.#asking.look()
    this.#askRelief()
    this.#endWaits(this.#ports.clock.steadyMs())
    this.#options.onBytes(0)
  }

  #askRelief(): void {
    if (this.#relief === null) return
    const missing = new Set([
      ...this.#asking.missing,
      ...[...this.#waits].map(({ index }) => index)
    ])
    const idleMs = this.#ports.clock.steadyMs() - this.#peerMs
    this.#relief.look(missing, { idleMs, hasPeers: this.#sources.answering.length > 0 })
  }

  /** It is stored. */
  #came(index: number, block: Bytes): void {
    this.#blockMs = this.#ports.clock.steadyMs()
    this.#shelf.put(index, block)
    this.#options.onBytes(block.byteLength)
    for (const wait of this.#waits) if (wait.index === index) wait.give(block)
  }

  #endWaits(nowMs: number): void {
    const limitMs = this.#limitMs()
    for (const wait of this.#waits) {
      const isLate = nowMs - wait.sinceMs >= wait.withinMs
      if (!isLate && nowMs - Math.max(wait.sinceMs, this.#blockMs) < limitMs) continue
      this.#waits.delete(wait)
      wait.fail(this.#lateError(Math.min(limitMs, wait.withinMs)))
    }
  }

  /** How long no block may come. Who has no peers at all will not find them on another way. */
  #limitMs(): number {
    const { stallMs } = this.#options
    if (this.#isLastWay || this.#sources.answering.length === 0) return stallMs
    if (this.#relief?.isBusy === true) return stallMs
    return Math.min(
      stallMs,
      this.#sources.isHopeless(this.#asking.missing) ? hopelessMs : patienceMs
    )
  }

  #lateError(limitMs: number): OtaError {
    const seconds = limitMs / SECOND
    if (this.#sources.hadPeer) {
      const text = `no peer gave a block that is missing within ${seconds} s`
      return new OtaError('TIMEOUT', text)
    }
    const text = `no connected peer had the core within ${seconds} s`
    return new OtaError('NO_PEERS', text, { hint: 'stay connected: it is asked for again' })
  }
}

function closedError(): OtaError {
  return new OtaError('INTERNAL', 'the core was closed while it was fetched')
}

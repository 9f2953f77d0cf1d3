/** Keeps the channel's decrypted variables in `daemon/variables.json`, for starts without a network. */
import { join } from 'node:path'
import { fromText, toText } from '../../../core/base/bytes.ts'
import { attempt, isOtaError, orNull } from '../../../core/base/errors.ts'
import type { Disk, Log } from '../../../core/base/ports.ts'
import * as json from '../../../core/records/json-format.ts'
import type { KnownChange } from '../../../core/trust/state/known-statement.ts'
import type { VariablesMemory } from '../../../core/variables/state.ts'

const setFormat = json.struct({
  changes: json.array(json.string),
  variables: json.array(
    json.struct({ name: json.string, value: json.string, isLiteral: json.boolean })
  )
})
const fileFormat = json.struct(
  {
    channel: json.string,
    /** The trust version and number of the newest change that the values were derived from. */
    newest: json.nullable(json.tuple(json.count, json.count)),
    approved: setFormat,
    working: setFormat,
    workingRelease: json.nullable(json.string),
    verdicts: json.record(
      json.struct({ verdict: json.oneOf('passed', 'failed'), sinceMs: json.number })
    )
  },
  { v: 1 }
)
type Stored = json.Infer<typeof fileFormat>

interface Place {
  readonly disk: Disk
  readonly log: Log
  readonly home: string
  readonly channel: string
}

export class VariablesStore {
  readonly #place: Place
  #stored: Stored | null
  /** The text on disk. */
  #written = ''
  #isFailing = false

  private constructor(place: Place, stored: Stored | null) {
    this.#place = place
    this.#stored = stored
  }

  /** A damaged file, or that of another channel, counts as empty: the statements yield the values again. */
  static async open(place: Place): Promise<VariablesStore> {
    const bytes = await orNull(() => place.disk.read(pathOf(place)))
    const stored = bytes && json.parseOr(fileFormat, toText(bytes), () => null)
    return new VariablesStore(place, stored?.channel === place.channel ? stored : null)
  }

  get memory(): VariablesMemory | null {
    return this.#stored
  }

  get newest(): Stored['newest'] {
    return this.#stored?.newest ?? null
  }

  /** False if the node once had a newer change, as after the loss of statements. */
  isCurrent(held: KnownChange | undefined): boolean {
    const [trustVersion, seq] = this.newest ?? [0, 0]
    const [heldVersion, heldSeq] = orderOf(held) ?? [0, 0]
    return (heldVersion - trustVersion || heldSeq - seq) >= 0
  }

  /** A disk that refuses is logged once, and tried again at the next call. */
  async save(memory: VariablesMemory, newest: KnownChange | undefined): Promise<void> {
    const { disk, log, channel } = this.#place
    const { approved, working, workingRelease, verdicts } = memory
    const order = orderOf(newest) ?? this.newest
    this.#stored = { channel, newest: order, approved, working, workingRelease, verdicts }
    const text = `${json.stringify(fileFormat, this.#stored)}\n`
    if (text === this.#written) return
    const error = await attempt(() => disk.writeDurable(pathOf(this.#place), fromText(text)))
    if (!isOtaError(error)) this.#written = text
    else if (!this.#isFailing) log('variables-not-kept', { code: error.code })
    this.#isFailing = isOtaError(error)
  }
}

function orderOf(change: KnownChange | undefined): [number, number] | null {
  return change === undefined ? null : [change.body.head.trustVersion, change.body.seq]
}

function pathOf({ home }: Place): string {
  return join(home, 'daemon', 'variables.json')
}

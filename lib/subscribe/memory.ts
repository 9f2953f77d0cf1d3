import { fromText, toText, type Bytes } from '../base/bytes.ts'
import { isOtaError } from '../base/errors.ts'
import type { Disk, Log } from '../base/ports.ts'
import { inBackground } from '../base/life.ts'
import { SerialQueue } from '../base/queue.ts'
import type { Kept } from '../crowd/acts/types.ts'
import { emptyMemory, type RolloutMemory } from '../rollout/decide/memory.ts'
import { noEras, type EraMemory } from '../rollout/eras/step.ts'
import { fromName, toName } from '../trust/names.ts'
import type { KnownParams } from './params.ts'
import type { Trial } from './trial.ts'
import * as json from '../records/json-format.ts'
import { rolloutMemoryFormat, treatmentFormat } from '../rollout/decide/memory-format.ts'
import { eraMemoryFormat } from '../rollout/eras/memory-format.ts'

/** The subscription state that survives restarts. */
export interface Remembered {
  /** The z32 ids of the running and previous releases. */
  readonly running: string | null
  readonly previous: string | null
  /** The result of the app's latest upgrade; null before the first. */
  readonly trial: Trial | null
  /** The z32 ids of releases that failed here, newest last. They get no further `turn` event. */
  readonly failed: readonly string[]
  /** Parameters of the most recently fetched releases. */
  readonly params: KnownParams
  /** Active and upcoming eras. */
  readonly eras: EraMemory
  /** State carried between rollout decisions. */
  readonly rollout: RolloutMemory
  /** Evidence stored here by earlier versions; moved to the `evidence` file at start. */
  readonly kept: readonly Kept[]
}

const emptyState: Remembered = {
  running: null,
  previous: null,
  trial: null,
  failed: [],
  params: {},
  eras: noEras,
  rollout: emptyMemory,
  kept: []
}

/** `fromName` throws for an invalid id. */
const release = json.converted(
  json.string,
  (name) => toName(fromName(name)),
  (name) => name
)
const evidence = json.converted<[Bytes, number], Kept>(
  json.tuple(json.hex, json.number),
  ([wire, receivedMs]): Kept => ({ wire, receivedMs }),
  ({ wire, receivedMs }) => [wire, receivedMs]
)

const fileFormat = json.object<Remembered>(
  {
    running: ['running', json.nullable(release)],
    previous: ['previous', json.nullable(release)],
    trial: ['trial', json.withDefault(json.nullable(treatmentFormat), null)],
    failed: ['failed', json.withDefault(json.array(release), [])],
    params: ['params', json.withDefault(json.record(json.string), {})],
    eras: ['eras', json.withDefault(eraMemoryFormat, noEras)],
    rollout: ['rollout', rolloutMemoryFormat],
    kept: ['kept', json.withDefault(json.array(evidence), [])]
  },
  { v: 1 }
)

/**
 * Manages `memory.json`. Losing it repeats a stage's evaluation but never admits a wrong release.
 */
export class Memory {
  readonly #disk: Disk
  readonly #path: string
  #value: Remembered
  /** The file's content; null after a failed write. */
  #text: string | null
  readonly #queue = new SerialQueue()

  private constructor(disk: Disk, path: string, value: Remembered) {
    this.#disk = disk
    this.#path = path
    this.#value = value
    this.#text = json.stringify(fileFormat, value)
  }

  /** Loads the file. Invalid content is logged and replaced with the empty state. */
  static async open(disk: Disk, log: Log, folder: string): Promise<Memory> {
    const path = `${folder}/memory.json`
    const bytes = await disk.read(path)
    if (bytes === null) return new Memory(disk, path, emptyState)
    try {
      return new Memory(disk, path, json.parse(fileFormat, toText(bytes), path))
    } catch (error) {
      if (!isOtaError(error)) throw error
      log('subscribe.memory-lost', { file: path })
      return new Memory(disk, path, emptyState)
    }
  }

  get value(): Remembered {
    return this.#value
  }

  /** Updates the state and saves it in the background. Writes are serialized. */
  set(change: Partial<Remembered>): void {
    this.#value = { ...this.#value, ...change }
    this.flush().catch(inBackground)
  }

  /** Resolves once the current value is on disk, retrying a failed write; rejects otherwise. */
  async flush(): Promise<void> {
    await this.#queue.run(async () => {
      const text = json.stringify(fileFormat, this.#value)
      if (text === this.#text) return
      this.#text = null
      await this.#disk.writeDurable(this.#path, fromText(text))
      this.#text = text
    })
  }

  async close(): Promise<void> {
    await this.flush().catch(inBackground)
  }
}

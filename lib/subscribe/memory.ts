import { fromHex, fromText, toHex, toText } from '../base/bytes.ts'
import { isOtaError, OtaError } from '../base/errors.ts'
import type { Disk, Log } from '../base/ports.ts'
import { inBackground } from '../base/life.ts'
import { SerialQueue } from '../base/queue.ts'
import type { Kept } from '../crowd/acts/types.ts'
import { emptyMemory, type RolloutMemory } from '../rollout/decide/memory.ts'
import { noEras, type EraMemory } from '../rollout/eras/step.ts'
import { fromName } from '../trust/names.ts'
import type { KnownParams } from './params.ts'
import type { Trial } from './trial.ts'

/** What one subscription remembers over restarts. */
export interface Remembered {
  /** Release the app runs, and the one before, z32. */
  readonly running: string | null
  readonly previous: string | null
  /** How the newest release the app switched to fares; null: no switch was seen. */
  readonly trial: Trial | null
  /** Releases that failed here, z32, the newest last: their turn is not told again. */
  readonly failed: readonly string[]
  /** Parameters of the releases that were fetched last. */
  readonly params: KnownParams
  /** Eras that began or are to come. */
  readonly eras: EraMemory
  /** What `decide` knows of the rollouts. */
  readonly rollout: RolloutMemory
  /** Evidence stored here by earlier versions; moved to the `evidence` file at start. */
  readonly kept: readonly Kept[]
}

const nothing: Remembered = {
  running: null,
  previous: null,
  trial: null,
  failed: [],
  params: {},
  eras: noEras,
  rollout: emptyMemory,
  kept: []
}

/** The file `memory.json`. Losing it costs a stage that is judged anew, never a wrong release. */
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
    this.#text = encode(value)
  }

  /** Reads the file; one that cannot be read is begun anew, and the log says so. */
  static async open(disk: Disk, log: Log, folder: string): Promise<Memory> {
    const path = `${folder}/memory.json`
    const bytes = await disk.read(path)
    if (bytes === null) return new Memory(disk, path, nothing)
    try {
      return new Memory(disk, path, decode(toText(bytes)))
    } catch (error) {
      if (!isOtaError(error) && !(error instanceof SyntaxError)) throw error
      log('subscribe.memory-lost', { file: path })
      return new Memory(disk, path, nothing)
    }
  }

  get value(): Remembered {
    return this.#value
  }

  /** Remembers, and writes what has changed; writes are in order and the last one wins. */
  set(change: Partial<Remembered>): void {
    this.#value = { ...this.#value, ...change }
    this.flush().catch(inBackground)
  }

  /** Resolves once the current value is on disk, retrying a failed write; rejects otherwise. */
  async flush(): Promise<void> {
    await this.#queue.run(async () => {
      const text = encode(this.#value)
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

function encode({ kept, ...rest }: Remembered): string {
  const evidence = kept.map(({ wire, receivedMs }) => [toHex(wire), receivedMs])
  return JSON.stringify({ v: 1, ...rest, kept: evidence })
}

function decode(text: string): Remembered {
  const value: unknown = JSON.parse(text)
  if (typeof value !== 'object' || value === null) throw damaged()
  const fields = new Map<string, unknown>(Object.entries(value))
  if (fields.get('v') !== 1) throw damaged()
  return {
    running: nameOrNull(fields.get('running')),
    previous: nameOrNull(fields.get('previous')),
    trial: asTrial(fields.get('trial') ?? null),
    failed: asNames(fields.get('failed') ?? []),
    params: asParams(fields.get('params') ?? {}),
    eras: asEras(fields.get('eras') ?? noEras),
    rollout: asRollout(fields.get('rollout')),
    kept: asKept(fields.get('kept'))
  }
}

function asRollout(value: unknown): RolloutMemory {
  if (isRollout(value)) return value
  throw damaged()
}

/** The file is this program's own, written whole; its version says that the shape is this one. */
function isRollout(value: unknown): value is RolloutMemory {
  return typeof value === 'object' && value !== null && 'v' in value && value.v === emptyMemory.v
}

/** Our own, like the rollouts; an earlier version had none. */
function asTrial(value: unknown): Trial | null {
  if (value === null) return null
  if (isTrial(value)) return value
  throw damaged()
}

function isTrial(value: unknown): value is Trial {
  return typeof value === 'object' && value !== null && 'release' in value && 'tries' in value
}

function asEras(value: unknown): EraMemory {
  if (isEras(value)) return value
  throw damaged()
}

/** Our own, like the rollouts. */
function isEras(value: unknown): value is EraMemory {
  return typeof value === 'object' && value !== null && 'v' in value && value.v === noEras.v
}

function asParams(value: unknown): KnownParams {
  if (typeof value !== 'object' || value === null) throw damaged()
  const entries = Object.entries(value).filter(([, text]) => typeof text === 'string')
  return Object.fromEntries(entries)
}

function asNames(value: unknown): readonly string[] {
  if (!Array.isArray(value)) throw damaged()
  return value.map((name: unknown) => nameOrNull(name) ?? '').filter((name) => name !== '')
}

/** An earlier version had none. Each is judged again when it is restored. */
function asKept(value: unknown): readonly Kept[] {
  if (value === undefined) return []
  if (!Array.isArray(value)) throw damaged()
  return value.map((pair: unknown) => {
    const [wire, receivedMs] = Array.isArray(pair) ? (pair as readonly unknown[]) : []
    if (typeof wire !== 'string' || typeof receivedMs !== 'number') throw damaged()
    if (!/^(?:[0-9a-f]{2})*$/.test(wire)) throw damaged()
    return { wire: fromHex(wire), receivedMs }
  })
}

function nameOrNull(value: unknown): string | null {
  if (value === null) return null
  if (typeof value !== 'string') throw damaged()
  fromName(value)
  return value
}

function damaged(): OtaError {
  return new OtaError('CONFIG_INVALID', 'not a memory of this version')
}

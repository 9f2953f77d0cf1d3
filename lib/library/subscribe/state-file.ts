/**
 * The format and the writer of `memory.json`, in which a subscription keeps what it runs, which releases have
 * failed, and its progress in rollouts. An enrolment is a node's announcement that it begins an upgrade. A
 * resume number counts the resumes of a rollout. An era is a change of behaviour that all nodes make
 * together.
 */

import { fromText, toText, type Bytes } from '../../core/base/bytes.ts'
import { orNull } from '../../core/base/errors.ts'
import type { Disk, Log } from '../../core/base/ports.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import { inBackground } from '../../core/base/resource.ts'
import type { Quarantine } from '../../core/cutover/state.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import type { PersistedRecord } from '../../core/evidence/roles/types.ts'
import { migrateLibraryMemory } from '../../core/migrations/stored-json.ts'
import * as json from '../../core/records/json-format.ts'
import type { Requirements } from '../../core/records/ota-json/requirements.ts'
import { eraMemoryFormat } from '../../core/rollout/eras/memory-format.ts'
import type { EraMemory } from '../../core/rollout/eras/memory.ts'
import { noEras } from '../../core/rollout/eras/state-machine.ts'
import type { OwnUpgrade } from '../../core/rollout/state/input.ts'
import { ownUpgradeFormat, rolloutMemoryFormat } from '../../core/rollout/state/memory-format.ts'
import { emptyMemory, type RolloutMemory } from '../../core/rollout/state/memory.ts'
import type { FailureNote } from './failure-notes.ts'
import type { ParamsByRelease } from './release-params.ts'

/** When each enrolment was first received, in unix ms, by release, resume number and reporter. */
export type Receipts = Readonly<Record<string, number>>

/** Bounds the file in open networks, where anyone can create reporters. */
const receiptsMax = 512

/**
 * In unfinished rollouts without stages, restores when each enrolment was first received, and returns the
 * times to store. A node's deadline counts from then, and each start receives the enrolments anew, so a
 * short-lived program would otherwise wait forever for a node that is gone.
 */
export function restoreReceipts(pool: Pool, { runs }: RolloutMemory, stored: Receipts): Receipts {
  const receipts = new Map<string, number>()
  for (const [hex, { phase, resume }] of Object.entries(runs)) {
    const isOver = phase === 'completed' || phase === 'halted' || phase === 'ended'
    if (isOver || pool.rollout(hex)?.rules.hasStages !== false) continue
    const prefix = `${hex.slice(0, 16)} ${resume} `
    for (const [key, atMs] of Object.entries(stored)) {
      if (key.startsWith(prefix)) receipts.set(key, atMs)
    }
    for (const reporter of pool.reporters(hex)) {
      const key = prefix + reporter.hex.slice(0, 16)
      reporter.receivedMs = Math.min(reporter.receivedMs, stored[key] ?? Infinity)
      receipts.set(key, reporter.receivedMs)
    }
  }
  return Object.fromEntries([...receipts].slice(-receiptsMax))
}

/** The stored result of an upgrade. `release` is a z32 id. */
export interface Trial extends Omit<OwnUpgrade, 'release'> {
  readonly release: string
}

export interface OwnFailure extends Pick<Quarantine, 'release' | 'tries' | 'nextMs' | 'active'> {
  /** The resume number of the rollout in which it failed. */
  readonly resume: number
}

/** The subscription state that survives restarts. */
export interface SubscriptionState {
  /** The z32 ids of the running and previous releases. */
  readonly running: string | null
  readonly previous: string | null
  /** The result of the app's latest upgrade; null before the first. */
  readonly trial: Trial | null
  /** The z32 ids of releases that failed here, newest last. They get no `turn` event for now. */
  readonly failed: readonly string[]
  /** The failures behind `failed`, and those that have been lifted. */
  readonly quarantine: readonly OwnFailure[]
  /** `requires` of the latest releases that were downloaded and could not run here. */
  readonly requirements?: Readonly<Record<string, Requirements>> | undefined
  /** Parameters of the most recently fetched releases. */
  readonly params: ParamsByRelease
  /** Active and upcoming eras. */
  readonly eras: EraMemory
  /** State carried between rollout decisions. */
  readonly rollout: RolloutMemory
  /** Evidence stored here by earlier versions; moved to the `evidence` file at start. */
  readonly kept: readonly PersistedRecord[]
  /** The latest failures, for the signers. */
  readonly notes?: readonly FailureNote[] | undefined
  /** The id of the last failure taken from the updater or the analysis, so that none counts twice. */
  readonly lastFailure?: string | undefined
  readonly receipts?: Receipts | undefined
}

const emptyState: SubscriptionState = {
  running: null,
  previous: null,
  trial: null,
  failed: [],
  quarantine: [],
  params: {},
  eras: noEras,
  rollout: emptyMemory,
  kept: []
}

const evidence = json.converted<[Bytes, number], PersistedRecord>(
  json.tuple(json.hex, json.number),
  ([wire, receivedMs]): PersistedRecord => ({ wire, receivedMs }),
  ({ wire, receivedMs }) => [wire, receivedMs]
)

const noteFormat = json.object<FailureNote>({
  release: ['release', json.id],
  cause: ['cause', json.oneOf('crash', 'health', 'migration')],
  atMs: ['atMs', json.number],
  message: ['message', json.optional(json.string)]
})

const failureFormat = json.struct({
  release: json.id,
  tries: json.count,
  nextMs: json.nullable(json.number),
  active: json.boolean,
  resume: json.count
})

const [word, words] = [json.optional(json.string), json.optional(json.array(json.string))]
const requirementsFormat = json.struct({
  os: words,
  arch: words,
  node: word,
  daemon: word,
  installer: word
})

const fileFormat = json.object<SubscriptionState>(
  {
    running: ['running', json.nullable(json.id)],
    previous: ['previous', json.nullable(json.id)],
    trial: ['trial', json.withDefault(json.nullable(ownUpgradeFormat), null)],
    failed: ['failed', json.withDefault(json.array(json.id), [])],
    quarantine: ['quarantine', json.array(failureFormat)],
    requirements: ['requirements', json.optional(json.record(requirementsFormat))],
    params: ['params', json.withDefault(json.record(json.string), {})],
    eras: ['eras', json.withDefault(eraMemoryFormat, noEras)],
    rollout: ['rollout', rolloutMemoryFormat],
    kept: ['kept', json.withDefault(json.array(evidence), [])],
    notes: ['notes', json.optional(json.array(noteFormat))],
    lastFailure: ['lastFailure', json.optional(json.string)],
    receipts: ['receipts', json.optional(json.record(json.number))]
  },
  { v: 1 }
)

/**
 * Manages `memory.json`. Losing it repeats a stage's evaluation but never admits a wrong release.
 */
export class SubscriptionStateFile {
  readonly #disk: Disk
  readonly #path: string
  #value: SubscriptionState
  /** The file's content; null after a failed write. */
  #text: string | null
  readonly #queue = new SerialQueue()

  private constructor(disk: Disk, path: string, value: SubscriptionState) {
    this.#disk = disk
    this.#path = path
    this.#value = value
    this.#text = json.stringify(fileFormat, value)
  }

  /** Loads the file. Invalid content is logged and replaced with the empty state. */
  static async open(disk: Disk, log: Log, folder: string): Promise<SubscriptionStateFile> {
    const path = `${folder}/memory.json`
    const bytes = await disk.read(path)
    const value =
      bytes === null
        ? emptyState
        : orNull(() => json.parse(fileFormat, migrateLibraryMemory(toText(bytes)), path))
    if (value === null) log('subscribe.memory-lost', { file: path })
    return new SubscriptionStateFile(disk, path, value ?? emptyState)
  }

  get value(): SubscriptionState {
    return this.#value
  }

  /** Updates the state and saves it in the background. Writes are serialized. */
  set(change: Partial<SubscriptionState>): void {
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

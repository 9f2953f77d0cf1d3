import * as json from '../../../core/records/json-format.ts'
import { dirname, join } from 'node:path'
import { fromText, toHex, toText } from '../../../core/base/bytes.ts'
import { inBackground } from '../../../core/base/resource.ts'
import type { Clock, Disk } from '../../../core/base/ports.ts'
import { hash } from '../../../core/trust/hash.ts'
import { hostFaultFormat } from '../requirements/requirement.ts'
import { orNull } from '../../../core/base/errors.ts'
import { assert } from '../../../core/base/assert.ts'
import { VERSION } from '../../../core/base/package-version.ts'
import { MIB } from '../../../core/base/units.ts'
import type { Pointer } from '../../../core/records/current-pointer.ts'
import { readLogTail } from './log-tail.ts'
import { readOnlyNote, type HealthyOutput } from './read-only-note.ts'
import { failureKinds } from '../../../core/records/status-reason.ts'

const failuresMax = 32
const outputMax = 4_096

/** A kind that a later version has added must not make the file unreadable. */
const kindFormat = json.converted(
  json.string,
  (stored) => failureKinds.find((kind) => kind === stored),
  (kind) => kind ?? ''
)

const failureFormat = json.struct({
  release: json.string,
  atMs: json.number,
  source: json.oneOf('app', 'shadow', 'hook', 'install'),
  message: json.string,
  kind: json.optional(kindFormat),
  exitCode: json.withDefault(json.nullable(json.number), null),
  signal: json.withDefault(json.nullable(json.string), null),
  errno: json.withDefault(json.nullable(json.string), null),
  /** The answer to the last health probe, if that probe failed. */
  probe: json.withDefault(json.nullable(json.string), null),
  /** The end of stdout and stderr. */
  output: json.withDefault(json.string, ''),
  /** The fault of this host that explains the failure. */
  fault: json.optional(hostFaultFormat)
})
const fileFormat = json.struct({
  v: json.oneOf(1),
  failures: json.array(failureFormat),
  /** A hash of the app's settings when the file was written. */
  settings: json.optional(json.string),
  /** The version that wrote the file. Another one may get another hash for the same settings. */
  daemon: json.optional(json.string)
})

export type Failure = json.Infer<typeof failureFormat>
export type FailureInput = Pick<Failure, 'release' | 'source' | 'message'> & {
  readonly [K in 'kind' | 'exitCode' | 'signal' | 'errno' | 'probe' | 'output' | 'fault']?:
    | Failure[K]
    | undefined
}
export type FailureRecorder = Pick<
  FailureStore,
  'record' | 'recordLater' | 'clear' | 'beginAttempt'
>

/**
 * The last failure per release and source, in `daemon/failures.json`. App output may contain
 * secrets, so only the control socket reads this; it never reaches the journal or a peer.
 */
export class FailureStore {
  /** Whether the previous daemon had other settings for the app. */
  haveSettingsChanged = false
  /**
   * The previous daemon had this version, so only the operator can have changed the settings. Another version
   * may have other defaults, so a change that comes with it does not end the quarantine of a failed upgrade.
   */
  isSameVersion = false
  #areSettingsStored = false
  readonly #clock: Clock
  readonly #disk: Disk
  readonly #home: string
  readonly #path: string
  readonly #pointer: () => Pointer | null
  #settings: string | undefined
  #failures: readonly Failure[] = []
  #earlier: readonly Failure[] = []
  #saving: Promise<void> = Promise.resolve()
  #recording: Promise<void> = Promise.resolve()

  constructor(clock: Clock, disk: Disk, home: string, pointer = (): Pointer | null => null) {
    this.#pointer = pointer
    this.#clock = clock
    this.#disk = disk
    this.#home = home
    this.#path = join(home, 'daemon', 'failures.json')
  }

  /** Oldest first. */
  get all(): readonly Failure[] {
    return this.#failures
  }

  /**
   * Like `all`, with the last attempt's failures of a release that is being tried again. Those are
   * only shown, and must not explain what happens in the new attempt.
   */
  get shown(): readonly Failure[] {
    const { release: installed, prev } = this.#pointer() ?? {}
    const outdated = [installed, prev?.release, ...this.#failures.map(({ release }) => release)]
    return [
      ...this.#earlier.filter(({ release }) => !outdated.includes(release)),
      ...this.#failures
    ]
  }

  /** A missing or damaged file counts as empty. `settings` are those now in force for the app. */
  async load(settings?: object): Promise<void> {
    this.#settings = settings && toHex(hash([fromText(JSON.stringify(settings))]))
    const bytes = await orNull(() => this.#disk.read(this.#path))
    const parsed = bytes && json.parseOr(fileFormat, toText(bytes), () => null)
    if (parsed === null) return
    this.#failures = parsed.failures
    this.isSameVersion = parsed.daemon === VERSION
    this.haveSettingsChanged = parsed.settings !== this.#settings
    this.#areSettingsStored = this.isSameVersion && !this.haveSettingsChanged
  }

  /** Also without a failure on record, since a regression that the analysis has found leaves none. */
  storeSettings(): void {
    if (!this.#areSettingsStored) this.#save(this.#failures)
    this.#areSettingsStored = true
  }

  record(input: FailureInput): void {
    const output = input.output?.slice(-outputMax)
    const failure = json.validate(failureFormat, { ...input, output, atMs: this.#clock.wallMs() })
    assert(failure !== null, 'a failure has its format')
    const others = this.#failures.filter(
      ({ release, source }) => release !== failure.release || source !== failure.source
    )
    const { release: installed, prev } = this.#pointer() ?? {}
    const healthy = installed === failure.release ? prev?.release : installed
    const explained = this.#withNote(failure)
    const isInDoubt = explained !== failure && healthy !== undefined
    this.#save([...others, isInDoubt ? failure : explained].slice(-failuresMax))
    if (isInDoubt) this.#enqueue(async () => await this.#explainBeside(failure, healthy))
  }

  #withNote(failure: Failure, healthy?: HealthyOutput): Failure {
    const tree = join(this.#home, 'versions', failure.release)
    // A failure with a fault has been recorded before, or has another cause.
    const note = failure.fault ? null : readOnlyNote(tree, failure, healthy)
    return note === null ? failure : { ...failure, message: `${failure.message}; ${note}` }
  }

  /** Adds the note to a recorded failure, unless the healthy `release` has printed the same. */
  async #explainBeside(failure: Failure, release: string): Promise<void> {
    const { lines = [] } = (await orNull(() => readLogTail(this.#home, null, MIB))) ?? {}
    const own = lines.filter((line) => line.release !== '' && release.startsWith(line.release))
    const output = own.map(({ text }) => text).join('\n')
    const explained = this.#withNote(failure, { release, output })
    this.#save(this.#failures.map((one) => (one === failure ? explained : one)))
  }

  #enqueue(task: () => Promise<void>): void {
    this.#recording = this.#recording.then(task).catch(inBackground)
  }

  /** Records a failure whose details are still being collected. */
  recordLater(input: Promise<FailureInput>): void {
    this.#enqueue(async () => this.record(await input))
  }

  /** Waits until the failures passed to `recordLater` are recorded. */
  async settled(): Promise<void> {
    await this.#recording
    // Recording one may have begun the search for its cause.
    await this.#recording
  }

  /** Sets aside the failures of a release's last attempt. */
  beginAttempt(release: string): void {
    this.#earlier = this.shown.filter((failure) => failure.release === release)
    this.clear(release)
  }

  clear(release: string, source?: Failure['source']): void {
    const others = this.#failures.filter(
      (failure) => failure.release !== release || failure.source !== (source ?? failure.source)
    )
    if (others.length < this.#failures.length) this.#save(others)
  }

  /** Waits for pending writes. */
  async close(): Promise<void> {
    await this.#saving
  }

  #save(failures: readonly Failure[]): void {
    this.#failures = failures
    const write = async (): Promise<void> => {
      const file = { v: 1, failures, settings: this.#settings, daemon: VERSION }
      const bytes = fromText(`${JSON.stringify(file)}\n`)
      // Diagnostics must not stop a node; on a full disk they stay in memory.
      await orNull(() => this.#disk.makeFolder(dirname(this.#path), 0o700))
      await orNull(() => this.#disk.writeDurable(this.#path, bytes))
    }
    this.#saving = this.#saving.then(write).catch(inBackground)
  }
}

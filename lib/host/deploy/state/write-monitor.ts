/**
 * Notices that an app writes to its state folder or `persist/` while it serves. What it writes while
 * it starts, such as a tool's settings, is written again by each version, and does not count.
 */
import { dirname, join } from 'node:path'
import { persistFolder } from '../../../core/artifact/symlink-rules.ts'
import { fromText, toText } from '../../../core/base/bytes.ts'
import { orNull } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import { SerialQueue } from '../../../core/base/queue.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { SECOND } from '../../../core/base/units.ts'
import type { Event } from '../../../core/cutover/events.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import * as json from '../../../core/records/json-format.ts'
import { describeOwnFiles } from '../../../core/records/ota-json/own-files.ts'
import { isScratch, listFiles } from '../../system/app-files.ts'
import { onDisk } from '../../system/system-errors.ts'
import type { HomeContext } from '../spec/installation.ts'
import type { RunSpec } from '../spec/runspec-format.ts'
import { readRunSpec, writeRunSpec } from '../spec/runspec.ts'
import { addToDataHistory } from './data-history.ts'

/** A start does not write more files than this, and reading more would delay it. */
const startFilesMax = 2_000
const standbyPollMs = SECOND

const recordFormat = json.struct({
  /** The time of the newest file that a start has written. */
  startMs: json.number,
  /** A file that was written later, relative to the home. */
  written: json.nullable(json.string)
})
type WriteRecord = json.Infer<typeof recordFormat>
const noRecord: WriteRecord = { startMs: 0, written: null }

interface WriteMonitorDeps extends HomeContext {
  readonly emit: (event: Event) => void
}

export class WriteMonitor {
  readonly #deps: WriteMonitorDeps
  readonly #file: string
  readonly #queue = new SerialQueue()
  #record: WriteRecord | null = null
  #state: CutoverState | null = null
  #isStarting = false
  #cancelPoll = noop

  constructor(deps: WriteMonitorDeps) {
    this.#deps = deps
    this.#file = join(deps.home.path, 'daemon', 'app-writes.json')
  }

  /** Await it for each step of the cutover, before a process is started or gets requests. */
  async onStep(state: CutoverState): Promise<void> {
    const before = this.#state
    const { op, slots } = state
    this.#state = state
    const starting = [slots.a, slots.b].find((slot) => slot?.status === 'starting')
    if (this.#isStarting && !starting) {
      await this.#check({ endsStart: true })
      this.#isStarting = false
    } else if (
      !this.#isStarting &&
      starting &&
      (await this.#specOf(starting.release))?.watchesWrites
    ) {
      await this.#check()
      this.#isStarting = true
    }
    if (op?.warm === true && before?.op?.warm !== true) this.#watchStandby()
    if (op?.state !== 'cutover' || op.from === null || before?.op?.state === 'cutover') return
    const { ownFiles } = (await this.#specOf(op.release)) ?? {}
    if (ownFiles === undefined || !op.restarts) return
    const text = describeOwnFiles(ownFiles)
    await addToDataHistory(this.#deps, { release: op.release, what: 'exclusive', text })
  }

  /** Makes the handover exclusive if the author has not chosen it, and the app has written files. */
  async applyTo(spec: RunSpec): Promise<RunSpec> {
    const path = spec.watchesWrites === true ? await this.#check() : null
    if (path === null) return spec
    return { ...spec, handover: 'exclusive', ownFiles: { kind: 'written', path } }
  }

  /** Looks again for a release that is already prepared. Null if it may overlap with another. */
  async recheck(release: string): Promise<Event | null> {
    const { disk, home } = this.#deps
    const stored = await this.#specOf(release)
    const spec = stored && (await this.applyTo(stored))
    if (spec?.ownFiles === undefined) return null
    await orNull(() => writeRunSpec(disk, home.runSpec(release), spec))
    return { tag: 'own-files', release, maxPauseMs: spec.maxPauseMs }
  }

  async close(): Promise<void> {
    this.#state = null
    this.#cancelPoll()
    await this.#queue.idle()
  }

  /** A standby has not read what the new version writes, and would overwrite it after a rollback. */
  #watchStandby(): void {
    const poll = async (): Promise<void> => {
      const op = this.#state?.op
      if (op?.warm !== true || op.handover !== 'overlap') return
      if ((await this.#specOf(op.release))?.watchesWrites !== true) return
      const event = await this.recheck(op.release)
      if (event !== null) this.#deps.emit(event)
      if (this.#state !== null) this.#watchStandby()
    }
    this.#cancelPoll()
    this.#cancelPoll = this.#deps.clock.after(standbyPollMs, () => void poll().catch(inBackground))
  }

  /** Returns a file that the app has written while it served. An unreadable folder changes nothing. */
  async #check({ endsStart = false } = {}): Promise<string | null> {
    const { disk } = this.#deps
    return await this.#queue.run(async () => {
      const known = (this.#record ??= await this.#load())
      const record = (await orNull(() => this.#update(known, endsStart))) ?? known
      if (record.written === known.written && record.startMs === known.startMs)
        return record.written
      this.#record = record
      await orNull(async () => {
        await disk.makeFolder(dirname(this.#file), 0o700)
        await disk.writeDurable(this.#file, fromText(json.stringify(recordFormat, record)))
      })
      return record.written
    })
  }

  async #update(known: WriteRecord, endsStart: boolean): Promise<WriteRecord> {
    const { disk, home } = this.#deps
    if (known.written !== null) {
      const isThere = (await disk.stat(join(home.path, known.written))) !== null
      // Any other file may then have been written while the app served.
      return isThere ? known : await this.#scan(noRecord, false)
    }
    return this.#isStarting && !endsStart ? known : await this.#scan(known, endsStart)
  }

  async #scan(known: WriteRecord, endsStart: boolean): Promise<WriteRecord> {
    const { home } = this.#deps
    const gen = this.#state?.pointer?.gen ?? this.#state?.op?.gen ?? 'live'
    let [count, startMs] = [0, known.startMs]
    return await onDisk('read', home.path, async () => {
      for (const root of [join('state', gen), persistFolder]) {
        for await (const { path, stats } of listFiles(join(home.path, root), isScratch)) {
          if (!stats.isFile()) continue
          if (endsStart) startMs = Math.max(startMs, stats.mtimeMs)
          if (stats.mtimeMs > startMs || ++count > startFilesMax)
            return { startMs, written: join(root, path) }
        }
      }
      return { startMs, written: null }
    })
  }

  /** Without a record, every file counts. */
  async #load(): Promise<WriteRecord> {
    const read = async () => toText((await this.#deps.disk.read(this.#file)) ?? fromText(''))
    return json.parseOr(recordFormat, (await orNull(read)) ?? '', () => noRecord)
  }

  async #specOf(release: string): Promise<RunSpec | null> {
    const { disk, home } = this.#deps
    return await orNull(() => readRunSpec(disk, home.runSpec(release)))
  }
}

/** Chooses the handover of each process of an app by its files, unless the author or operator has chosen one. */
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
import { isWithin } from '../../../core/records/build-recipe.ts'
import * as json from '../../../core/records/json-format.ts'
import {
  describeOwnFiles,
  pauseForCopy,
  type OwnFiles
} from '../../../core/records/ota-json/own-files.ts'
import { mainProcess } from '../../../core/records/ota-json/process-names.ts'
import { unlessRefused, type LauncherClient } from '../../launcher/client.ts'
import { installationOf, type HomeContext } from '../spec/installation.ts'
import { selectedProcesses } from '../spec/processes.ts'
import type { RunSpec } from '../spec/runspec-format.ts'
import { readRunSpec, writeRunSpec } from '../spec/runspec.ts'
import { readCommandFiles } from './command-files.ts'
import { addToDataHistory } from './data-history.ts'
import { DataPlaces } from './data-places.ts'
import { FileSurvey, type Finding } from './file-survey.ts'
import { ProcessFiles } from './process-files.ts'

const standbyPollMs = SECOND
const isSlot = (file: string): boolean => file === 'a' || file === 'b'

const recordFormat = json.struct({
  /** When the last start ended. */
  startMs: json.number,
  /** A file that the main process has written while it served, relative to the home or absolute. */
  written: json.nullable(json.string),
  /** The same for each worker. */
  workers: json.withDefault(json.record(json.string), {})
})
type WriteRecord = json.Infer<typeof recordFormat>
const noRecord: WriteRecord = { startMs: 0, written: null, workers: {} }

interface WriteMonitorDeps extends HomeContext {
  readonly emit: (event: Event) => void
  /** False if that needs a pause. */
  readonly copyData: () => Promise<boolean>
  readonly launcher: () => Pick<LauncherClient, 'request'>
}

interface Verdict {
  /** By process, why it stops first. */
  readonly ownFiles: ReadonlyMap<string, OwnFiles>
  /** The shared folders; null unless the home has data that two versions can use at once. */
  readonly shared: readonly string[] | null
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
      const startMs = this.#deps.clock.wallMs()
      await this.#queue.run(async () => await this.#save({ ...(await this.#load()), startMs }))
      this.#isStarting = false
    } else if (!this.#isStarting && starting) {
      // A start may change every file, so this is the last chance to see the earlier changes.
      this.#isStarting = (await this.#update(starting.release)) !== null
    }
    if (op?.warm === true && before?.op?.warm !== true) this.#watchStandby()
    if (op?.state !== 'cutover' || op.from === null || before?.op?.state === 'cutover') return
    const { ownFiles } = (await this.#specOf(op.release)) ?? {}
    if (ownFiles === undefined || !op.restarts || op.handover !== 'exclusive') return
    const text = describeOwnFiles(ownFiles)
    await addToDataHistory(this.#deps, { release: op.release, what: 'exclusive', text })
  }

  /** Makes the handover exclusive if the main process has files of its own, and marks such workers. */
  async applyTo(spec: RunSpec, { skipsOpenFiles = false } = {}): Promise<RunSpec> {
    if (spec.watchesWrites !== true) return spec
    const found = (await this.#survey(spec, skipsOpenFiles)).ownFiles
    const ownFiles = found.get(mainProcess)
    if (ownFiles !== undefined) return { ...spec, handover: 'exclusive', ownFiles }
    const processes = spec.processes?.map((one) =>
      found.has(one.name) ? { ...one, hasOwnFiles: true } : one
    )
    return { ...spec, ...(processes && { processes }) }
  }

  /** Looks again just before an overlap, and has the data copied. Null if the overlap may begin. */
  async recheck(release: string): Promise<Event | null> {
    const spec = (await this.#update(release))?.after
    if (spec === undefined) return null
    if (spec.ownFiles !== undefined) return stopFirst(spec)
    // Another release may be staged during a restart or a rollback.
    if (this.#state?.op?.release !== release || (await this.#deps.copyData())) return null
    await addToDataHistory(this.#deps, { release, what: 'exclusive', text: pauseForCopy })
    return stopFirst(spec)
  }

  /** The release's shared folders; null unless the home has data that two versions can use at once. */
  async findSharedData(release: string): Promise<readonly string[] | null> {
    const spec = await this.#specOf(release)
    return spec?.watchesWrites === true ? (await this.#survey(spec, true)).shared : null
  }

  async close(): Promise<void> {
    this.#state = null
    this.#cancelPoll()
    await this.#queue.idle()
  }

  /** Null unless the handover of the release depends on its files. */
  async #update(
    release: string,
    options = {}
  ): Promise<{ before: RunSpec; after: RunSpec } | null> {
    const { disk, home } = this.#deps
    const before = await this.#specOf(release)
    if (before?.watchesWrites !== true) return null
    const after = await this.applyTo(before, options)
    if (verdictOf(after) !== verdictOf(before))
      await orNull(() => writeRunSpec(disk, home.runSpec(release), after))
    return { before, after }
  }

  /**
   * A standby has not read what the new version writes, and would overwrite it after a rollback. Its
   * workers would also start beside the new ones.
   */
  #watchStandby(): void {
    const poll = async (): Promise<void> => {
      const op = this.#state?.op
      if (op?.warm !== true || op.handover !== 'overlap') return
      const specs = await this.#update(op.release, { skipsOpenFiles: true })
      if (specs === null) return
      const { before, after } = specs
      if (after.ownFiles !== undefined || verdictOf(after) !== verdictOf(before))
        this.#deps.emit(stopFirst(after))
      if (this.#state !== null) this.#watchStandby()
    }
    this.#cancelPoll()
    this.#cancelPoll = this.#deps.clock.after(standbyPollMs, () => void poll().catch(inBackground))
  }

  async #survey(spec: RunSpec, skipsOpenFiles: boolean): Promise<Verdict> {
    const { clock, disk, home } = this.#deps
    return await this.#queue.run(async () => {
      const { pointer, op } = this.#state ?? {}
      const gen = pointer?.gen ?? op?.gen ?? 'live'
      const running = pointer && (await this.#specOf(pointer.release))
      const install = (one: RunSpec) => installationOf(this.#deps, one, gen)
      const places = new DataPlaces(install(spec), running ? install(running) : null)
      const processes = await this.#processesOf(spec, places)
      const record = await this.#load()
      const stored = { ...record.workers, ...(record.written && { [mainProcess]: record.written }) }
      const remembered = new Map(
        Object.entries(stored).map(([name, path]) => [name, places.expand(path)])
      )
      // After the clock was set back, no file would be newer than the start.
      const lastMs = record.startMs > clock.wallMs() ? 0 : record.startMs
      const startMs = this.#isStarting ? Infinity : lastMs
      const isLeftByCommand = await readCommandFiles(this.#deps)
      const facts = { places, processes, startMs, remembered, isLeftByCommand, skipsOpenFiles }
      const { findings, shareable } = await new FileSurvey({ disk, home, ...facts }).run()
      const found = [...findings].map(
        ([name, finding]) => [name, { ...finding, path: places.shorten(finding.path) }] as const
      )
      const changed = found.flatMap(([name, { kind, path }]) =>
        kind === 'changed' ? [[name, path] as const] : []
      )
      const { [mainProcess]: written = null, ...ofWorkers } = Object.fromEntries(changed)
      if (!this.#isStarting) await this.#save({ ...record, written, workers: ofWorkers })
      return {
        ownFiles: new Map(found.map(([name, finding]) => [name, asOwnFiles(finding, spec)])),
        shared: shareable.some((path) => places.rootOf(path)) ? places.shared : null
      }
    })
  }

  /** A scheduled job is left out, since its runs never overlap. */
  async #processesOf(spec: RunSpec, places: DataPlaces): Promise<Map<string, ProcessFiles>> {
    const { home, launcher } = this.#deps
    const processes = new Map([[mainProcess, new ProcessFiles(home, places, isSlot)]])
    const workers = selectedProcesses(spec).filter(({ schedule }) => schedule === null)
    if (workers.length === 0) return processes
    const reply = await unlessRefused(launcher().request('processes', { action: 'list' }))
    const instances = reply?.instances ?? []
    for (const { name } of workers) {
      const isOwn = (_: string, pid: number): boolean =>
        instances.some((one) => one.name === name && one.pid === pid)
      processes.set(name, new ProcessFiles(home, places, isOwn))
    }
    return processes
  }

  /** Without a record, every file in the home counts. */
  async #load(): Promise<WriteRecord> {
    const read = async () => toText((await this.#deps.disk.read(this.#file)) ?? fromText(''))
    return (this.#record ??= json.parseOr(recordFormat, (await orNull(read)) ?? '', () => noRecord))
  }

  async #save(record: WriteRecord): Promise<void> {
    const { disk } = this.#deps
    const text = json.stringify(recordFormat, record)
    if (text === json.stringify(recordFormat, await this.#load())) return
    this.#record = record
    await orNull(async () => {
      await disk.makeFolder(dirname(this.#file), 0o700)
      await disk.writeDurable(this.#file, fromText(text))
    })
  }

  async #specOf(release: string): Promise<RunSpec | null> {
    const { disk, home } = this.#deps
    return await orNull(() => readRunSpec(disk, home.runSpec(release)))
  }
}

function stopFirst({ release, maxPauseMs }: RunSpec): Event {
  return { tag: 'own-files', release, maxPauseMs }
}

function verdictOf({ handover, processes = [] }: RunSpec): string {
  return [handover, ...processes.map(({ hasOwnFiles }) => hasOwnFiles)].join()
}

function asOwnFiles({ kind, path }: Finding, { runner }: RunSpec): OwnFiles {
  if (kind !== 'expected')
    return { kind: 'written', path, ...(kind === 'locked' && { isLocked: true }) }
  return { kind: isWithin(path, persistFolder) ? 'persist' : runner ? 'volumes' : 'state-folder' }
}

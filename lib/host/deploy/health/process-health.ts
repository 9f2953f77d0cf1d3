import { dirname, join } from 'node:path'
import { fromText, toText } from '../../../core/base/bytes.ts'
import { orNull } from '../../../core/base/errors.ts'
import { inBackground } from '../../../core/base/resource.ts'
import type { Event } from '../../../core/cutover/events.ts'
import type { CutoverState, SlotName } from '../../../core/cutover/state.ts'
import { crashRecordFormat, emptyCrashRecord } from '../../../core/processes/crash-record.ts'
import {
  ProcessJudge,
  starvedExit,
  type Exit,
  type InstanceFacts,
  type ProcessTrouble
} from '../../../core/processes/process-judge.ts'
import * as json from '../../../core/records/json-format.ts'
import { mainProcess } from '../../../core/records/ota-json/process-names.ts'
import { endsInError } from '../../launcher/measure/error-output.ts'
import type { ProcessExit, ProcessView } from '../../launcher/types.ts'
import type { FailureStore } from '../diagnostics/failure-store.ts'
import { reportsMissingService } from '../../launcher/measure/missing-service.ts'
import { installationOf } from '../spec/installation.ts'
import type { RunSpec } from '../spec/runspec-format.ts'
import { ProcessProbes, type ProcessProbesDeps } from './process-probes.ts'

export interface ProcessHealthDeps extends ProcessProbesDeps {
  readonly failures: Pick<FailureStore, 'record' | 'all'>
  readonly state: () => CutoverState
  readonly emit: (event: Event) => void
}

type End = Partial<Pick<ProcessExit, 'code' | 'signal' | 'errno' | 'isStarved' | 'output'>>

/** A crash of a main process that was healthy. `isWorker`: it may have recycled itself. */
export type MainCrash = End & { readonly slot: SlotName; readonly isWorker: boolean }

/** Gives the judge what the launcher and the probes show, and the cutover its finding. */
export class ProcessHealth {
  troubles: readonly ProcessTrouble[] = []
  readonly #deps: ProcessHealthDeps
  readonly #path: string
  readonly #probes: ProcessProbes
  readonly #judge = new ProcessJudge(emptyCrashRecord)
  /** Null before the first observation. */
  #views: readonly ProcessView[] | null = null
  #facts: readonly InstanceFacts[] = []
  #hasFinding = false
  #hasNewCrash = false
  /** An app of one process that never crashes needs no file. */
  #needsFile = false
  #saving: Promise<void> = Promise.resolve()

  constructor(deps: ProcessHealthDeps) {
    this.#deps = deps
    this.#path = join(deps.home.path, 'daemon', 'crashes.json')
    this.#probes = new ProcessProbes(deps)
  }

  /** Whether time alone can change the finding or the troubles. */
  get isUnsettled(): boolean {
    return this.#hasFinding || this.#hasNewCrash || this.troubles.length > 0
  }

  /** A missing or damaged file counts as empty. */
  async load(): Promise<void> {
    const bytes = await orNull(() => this.#deps.disk.read(this.#path))
    if (bytes === null) return
    this.#needsFile = true
    this.#judge.record = json.parseOr(crashRecordFormat, toText(bytes), () => emptyCrashRecord)
  }

  /** Call it after each step of the cutover. */
  follow(): void {
    const { state, clock } = this.#deps
    if (this.#judge.follow(state(), clock.steadyMs())) this.#save()
  }

  /** Returns true if the process has only recycled itself. */
  countMainCrash(crash: MainCrash): boolean {
    const { live, op } = this.#deps.state()
    if (crash.slot !== live || op?.state === 'back' || op?.state === 'cutover') return false
    this.follow()
    const isRecycled = this.#judge.countMainCrash(exitOf(crash), crash)
    this.#onCrash()
    return isRecycled
  }

  /** Returns the views, in which a process that only waits for its predecessor is not failing. */
  observe(views: readonly ProcessView[], spec: RunSpec | null): readonly ProcessView[] {
    const { live, op, pointer } = this.#deps.state()
    const isCurrent = pointer !== null && spec?.release === pointer.release && op?.state !== 'back'
    const app = isCurrent ? installationOf(this.#deps, spec, pointer.gen) : null
    const own = views.filter(
      ({ slot, release, dueMs, status }) =>
        slot === live && release === app?.spec.release && dueMs === null && status !== 'ending'
    )
    this.#probes.keepOnly(own)
    const facts = own.map((view): InstanceFacts => {
      const { id, name, instance, isFailing, status, failure } = view
      const hasPredecessor = view.isHeld === true || this.#hasPredecessor(view, views, spec)
      // The predecessor could answer the probe.
      const probed = hasPredecessor ? { ...view, pid: null } : view
      const probe = app === null ? 'pending' : this.#probes.follow(app, probed)
      if (probe === 'failed') this.#onFailedProbe(view)
      const crashes = { newCrashes: this.#newCrashes(view), ...exitOf(failure ?? {}), isFailing }
      return { id, name, instance, isUp: status === 'up', hasPredecessor, probe, ...crashes }
    })
    this.#judge.observe(facts, this.#deps.clock.steadyMs())
    this.#views = views
    this.#facts = facts
    this.#needsFile ||= facts.length > 0
    if (facts.some(({ newCrashes }) => newCrashes > 0)) this.#onCrash()
    return views.map((one) => (this.#judge.isExcused(one.id) ? { ...one, isFailing: false } : one))
  }

  /** Updates the troubles, and tells the cutover of a finding that it does not have. */
  judge(): void {
    this.follow()
    const state = this.#deps.state()
    const { live, slots, op } = state
    const { finding, facts, troubles } = this.#judge.judge(state)
    // A rollback that was not possible at one crash may be possible at the next.
    const isRepeated = this.#hasNewCrash && finding?.status === 'crashing'
    this.troubles = troubles
    this.#hasFinding = finding !== undefined
    this.#hasNewCrash = false
    const slot = slots[live]
    if (slot === null || op?.state === 'back') return
    if (JSON.stringify(slot.finding) === JSON.stringify(finding) && !isRepeated) return
    const { release } = slot
    const hasHostFault =
      finding?.process === mainProcess &&
      this.#deps.failures.all.some((one) => one.release === release && one.fault !== undefined)
    const event = { tag: 'process-finding', live, release, finding } as const
    this.#deps.emit({ ...event, facts: { ...facts, hasHostFault } })
  }

  async close(): Promise<void> {
    this.#probes.keepOnly([])
    this.#save()
    await this.#saving
  }

  /** Any worker that the release no longer has may be this one under its former name. */
  #hasPredecessor(view: ProcessView, views: readonly ProcessView[], spec: RunSpec | null): boolean {
    // A predecessor that has just ended may have caused a crash, but only if the two were seen together.
    const earlier = this.#views?.some(({ id }) => id === view.id) === true ? this.#views : []
    const names = new Set(spec?.processes?.map(({ name }) => name))
    return [...views, ...earlier].some(
      ({ name, slot, dueMs }) =>
        slot === null && dueMs === null && (name === view.name || !names.has(name))
    )
  }

  /** Crashes before this daemon's start have no known time. Only a loop that goes on counts. */
  #newCrashes({ id, crashes, isFailing }: ProcessView): number {
    if (this.#views === null) return Number(isFailing)
    return crashes - (this.#views.find((known) => known.id === id)?.crashes ?? 0)
  }

  #onFailedProbe({ id, name, release }: ProcessView): void {
    if (this.#facts.some((known) => known.id === id && known.probe === 'failed')) return
    const message = `process "${name}" fails its health check`
    const probe = this.#probes.failureOf(id)
    this.#deps.log('process-failed', { release, process: name, text: message })
    this.#deps.failures.record({ source: 'app', release, message, probe })
  }

  #onCrash(): void {
    this.#hasNewCrash = true
    this.#needsFile = true
    this.#save()
  }

  /** On a full disk, the record stays in memory. */
  #save(): void {
    if (!this.#needsFile) return
    const { disk } = this.#deps
    const write = async (): Promise<void> => {
      const bytes = fromText(json.stringify(crashRecordFormat, this.#judge.record))
      await orNull(() => disk.makeFolder(dirname(this.#path), 0o700))
      await orNull(() => disk.writeDurable(this.#path, bytes))
    }
    this.#saving = this.#saving.then(write).catch(inBackground)
  }
}

function exitOf({ code, signal, errno, isStarved, output = '' }: End): Exit {
  return {
    exit: isStarved === true ? starvedExit : (errno ?? signal ?? String(code)),
    isUncaughtError: code === 1 && endsInError(output),
    loggedConnectionError: reportsMissingService(output)
  }
}

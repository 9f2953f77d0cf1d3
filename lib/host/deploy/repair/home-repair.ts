import { join } from 'node:path'
import { noop } from '../../../core/base/noop.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { MINUTE } from '../../../core/base/units.ts'
import { isReleaseName } from '../../../core/records/current-pointer.ts'
import { inBackground } from '../../../core/base/resource.ts'
import type { Command } from '../../../core/cutover/commands.ts'
import type { Event } from '../../../core/cutover/events.ts'
import type { CutoverState, SlotName } from '../../../core/cutover/state.ts'
import { isUp, otherSlot } from '../../../core/cutover/step-builder.ts'
import { dropDamagedMetadata, InstalledFiles, type InstalledFilesDeps } from './installed-files.ts'
import { JournalRepair } from './journal-repair.ts'
import { TreeRepair, type TreeSource } from './tree-repair.ts'

interface HomeRepairDeps
  extends InstalledFilesDeps, Pick<StartGuardDeps, 'state' | 'enqueue' | 'emit'> {
  readonly clock: Clock
  /** Without it, trees are not repaired. */
  readonly source?: TreeSource
  /** Called after a repair, which may have moved changed files to `rescued/`. */
  readonly onRescued: () => void
}

/** The repairs of a deployer's files. */
export class HomeRepair {
  readonly journal: JournalRepair
  readonly trees: TreeRepair | null = null
  readonly guard: StartGuard | null = null
  readonly #deps: HomeRepairDeps
  readonly #files: InstalledFiles
  #cancelCheck = noop

  constructor(deps: HomeRepairDeps) {
    const { disk, log, home, source, state } = deps
    this.#deps = deps
    this.#files = new InstalledFiles(deps)
    this.journal = new JournalRepair(disk, log, home.path)
    if (source === undefined) return
    const isNeeded = (release: string): boolean => {
      const { pointer, op } = state()
      return [pointer?.release, pointer?.prev?.release, op?.release].includes(release)
    }
    const hasDownload = async (op: number) => (await disk.stat(home.work(op))) !== null
    // A newer release may have been refused because it needed the damaged files.
    const onRepaired = (): void => {
      deps.onRescued()
      for (const { release, active, why, code } of state().quarantine) {
        if (active && why === 'host' && code === 'unavailable')
          deps.emit({ tag: 'retry', release, isRepaired: true })
      }
    }
    this.trees = new TreeRepair({ ...deps, source, isNeeded, onRepaired, files: this.#files })
    this.guard = new StartGuard({ ...deps, repair: this.trees, files: this.#files, hasDownload })
  }

  /** Repairs the files that recovery reads. The home must be locked. */
  async open(): Promise<void> {
    const { clock, disk, log, home } = this.#deps
    await this.journal.run()
    await dropDamagedMetadata(disk, log, home)
    for (const name of await disk.list(join(home.path, 'versions'))) {
      if (isReleaseName(name)) await this.#files.restoreSettings(name)
    }
    // A rollback should not have to wait for a repair.
    const previous = (await home.pointer())?.prev?.release
    if (previous === undefined) return
    this.#cancelCheck = clock.after(MINUTE, () => this.trees?.checkInBackground(previous))
  }

  close(): void {
    this.#cancelCheck()
    this.trees?.close()
  }
}

type Task = () => Promise<void>
type Start = Extract<Command, { tag: 'start' }>

/** How long an upgrade or rollback waits for a repair before it fails as a fault of the host. */
const upgradeWaitMs = 2 * MINUTE

interface StartGuardDeps {
  readonly repair: TreeRepair
  readonly files: Pick<InstalledFiles, 'hashAhead'>
  readonly state: () => CutoverState
  /** Whether an op has a freshly downloaded tree. */
  readonly hasDownload: (op: number) => Promise<boolean>
  readonly enqueue: (task: Task) => void
  readonly emit: (event: Event) => void
}

/**
 * Postpones commands that would run a damaged tree until it is repaired. Other commands continue,
 * so a newer release can still be installed, and the damage never counts against the release.
 */
class StartGuard {
  /** The release that the current start has checked, which need not be hashed a second time. */
  verified: string | null = null
  readonly #deps: StartGuardDeps
  readonly #postponed = new Map<SlotName, Start>()

  constructor(deps: StartGuardDeps) {
    this.#deps = deps
  }

  /** Runs `task`, which performs `command`, now or after a repair. */
  async run(command: Command, task: Task): Promise<void> {
    if (command.tag === 'start') return await this.#start(command, task)
    if (command.tag === 'end') this.#postponed.delete(command.slot)
    if (command.tag === 'route' && command.slot === null) await this.#beforePause()
    const usesStagedTree =
      command.tag === 'snapshot' ||
      command.tag === 'release-command' ||
      (command.tag === 'verify' && !(await this.#deps.hasDownload(command.op)))
    await (usesStagedTree ? this.#useStagedTree(task) : task())
  }

  /** The launcher restarts a committed app by itself, so a failure prompts a check. */
  onEvent(event: Event): void {
    if ((event.tag !== 'exited' && event.tag !== 'unhealthy') || 'isPlanned' in event) return
    const { pointer, op } = this.#deps.state()
    if (pointer?.phase !== 'committed' || op?.state === 'cutover' || op?.state === 'back') return
    this.#deps.repair.checkInBackground(pointer.release)
  }

  /** Hashes what may start during the pause, while the running version still serves. */
  async #beforePause(): Promise<void> {
    const { files, state } = this.#deps
    const { op, slots, live } = state()
    if (op?.handover !== 'exclusive' || op.from === null) return
    if (op.state === 'cutover') await files.hashAhead(op.release)
    // The wait counts against `maxPause`, and a standby needs no start.
    const mayRollBack =
      op.state === 'cutover'
        ? op.maxPauseMs === null
        : slots[otherSlot(live)]?.status !== 'released'
    if (mayRollBack) await files.hashAhead(op.from.release)
  }

  async #start(command: Start, task: Task): Promise<void> {
    const { repair, state, emit } = this.#deps
    const { slot, release } = command
    const { op, slots } = state()
    const other = slots[otherSlot(slot)]
    this.#postponed.delete(slot)
    // A return to a version that is still running must not wait.
    const isReturn = command.restart && other?.release === release && isUp(other.status)
    this.verified = isReturn ? null : release
    if (isReturn || (await repair.check(release))) return await task()
    this.#postponed.set(slot, command)
    const isSwitching = op !== null && (op.state === 'back' || !command.restart)
    this.#afterRepair(release, isSwitching ? upgradeWaitMs : null, async (isRepaired) => {
      if (this.#postponed.get(slot) !== command) return
      this.#postponed.delete(slot)
      if (isRepaired) await task()
      else emit({ tag: 'start-failed', slot, reason: 'unavailable' })
    })
  }

  async #useStagedTree(task: Task): Promise<void> {
    const { repair, state, emit } = this.#deps
    const { op, pointer } = state()
    if (op === null || op.release === pointer?.release) return await task()
    if (await repair.check(op.release)) return await task()
    this.#afterRepair(op.release, upgradeWaitMs, async (isRepaired) => {
      const current = state().op
      if (current?.op !== op.op || current.state !== op.state) return
      if (isRepaired) await task()
      else emit({ tag: 'failed', op: op.op, reason: 'unavailable' })
    })
  }

  #afterRepair(
    release: string,
    limitMs: number | null,
    resume: (isRepaired: boolean) => Promise<void>
  ): void {
    const { repair, enqueue } = this.#deps
    repair
      .wait(release, limitMs)
      .then((isRepaired) => repair.isClosed || enqueue(async () => await resume(isRepaired)))
      .catch(inBackground)
  }
}

import type { Clock, Log } from '../../core/base/ports.ts'
import { recover } from '../../core/cutover/recover.ts'
import type { Step } from '../../core/cutover/step-builder.ts'
import type { LauncherView } from '../launcher/types.ts'
import type { DeployerOptions } from './deployer-options.ts'
import type { JournalFile } from './home/journal-file.ts'
import { restorePointer } from './home/restore-pointer.ts'
import type { SlotDispatcher } from './slot-dispatcher.ts'
import type { Site } from './spec/installation.ts'
import { recoveredSlot } from './supervisor/app-process.ts'

interface RecoveryDeps extends Site, Pick<DeployerOptions, 'parked'> {
  readonly clock: Clock
  readonly log: Log
  readonly slots: SlotDispatcher
}

/** Derives the cutover's first step from the journal, the pointer and what is still running. */
export async function recoverHome(
  deps: RecoveryDeps,
  journal: JournalFile,
  view: LauncherView
): Promise<{ readonly step: Step; readonly atMs: number }> {
  const { clock, disk, log, home } = deps
  const restored = await restorePointer(disk, log, home, journal)
  const { pointer } = restored
  const releases = [pointer?.release, pointer?.prev?.release].filter((name) => name !== undefined)
  const atMs = Math.max(clock.wallMs(), journal.lastMs)
  const parked = (await deps.parked?.(journal.notes, releases)) ?? []
  const installed = pointer === null || parked.includes(pointer.release) ? null : pointer
  const { routed } = view
  const slots = { a: recoveredSlot(view.slots.a), b: recoveredSlot(view.slots.b) }
  const found = {
    lines: journal.lines,
    ...restored,
    slots: await deps.slots.adopt(installed, { slots, routed }),
    routed,
    alive: view.daemonStarts > 1,
    isDaemon: Object.values(view.slots).some((slot) => slot?.pid === process.pid),
    parked
  }
  return { step: recover(found, atMs), atMs }
}

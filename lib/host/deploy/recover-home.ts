import { join } from 'node:path'
import type { Log, Disk } from '../../core/base/ports.ts'
import { recover, type RecoveryInput } from '../../core/cutover/recover.ts'
import type { Step } from '../../core/cutover/step-builder.ts'
import { alloc } from '../../core/base/bytes.ts'
import { isOtaError } from '../../core/base/errors.ts'
import { choosePointer } from '../../core/cutover/choose-pointer.ts'
import type { JournalDraft } from '../../core/records/journal-line.ts'
import { intactLines } from '../../core/records/journal.ts'
import { decodePointer, encodePointer, type Pointer } from '../../core/records/current-pointer.ts'
import type { LauncherView } from '../launcher/types.ts'
import type { DeployerOptions } from './deployer-options.ts'
import type { JournalFile } from './home/journal-file.ts'
import type { SlotDispatcher } from './slot-dispatcher.ts'
import type { HomeContext } from './spec/installation.ts'
import { recoveredSlot } from './supervisor/app-process.ts'
import type { Generations } from './home/generations.ts'
import type { Home } from './home/home.ts'

interface RecoveryDeps extends HomeContext, Pick<DeployerOptions, 'suspended'> {
  readonly slots: SlotDispatcher
  readonly lastRun: RecoveryInput['lastRun']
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
  const suspended = (await deps.suspended?.(journal.notes, releases)) ?? []
  const installed = pointer === null || suspended.includes(pointer.release) ? null : pointer
  const { routed } = view
  const slots = { a: recoveredSlot(view.slots.a), b: recoveredSlot(view.slots.b) }
  const found = {
    lines: journal.lines,
    ...restored,
    slots: await deps.slots.adopt(installed, { slots, routed }),
    routed,
    alive: view.daemonStarts > 1,
    isDaemon: Object.values(view.slots).some((slot) => slot?.pid === process.pid),
    suspended,
    lastRun: deps.lastRun
  }
  return { step: recover(found, atMs), atMs }
}

/**
 * Reads `current`, checks it against the journal and the state folder, and rewrites it if it is
 * missing, damaged or stale. Files written by a newer version are left as they are.
 */
export async function restorePointer(
  disk: Disk,
  log: Log,
  { path: folder, gens }: Home,
  journal: Pick<RecoveryInput, 'lines' | 'fault'>
): Promise<Pick<RecoveryInput, 'pointer' | 'fault' | 'lastStateOp'>> {
  const path = join(folder, 'current')
  const read = await readPointer(disk, log, path)
  const stored = read === 'newer' ? null : read
  const fault = read === 'newer' ? 'JOURNAL_NEWER' : journal.fault
  const lines =
    fault === 'JOURNAL_DAMAGED'
      ? intactLines((await disk.read(join(folder, 'journal'))) ?? alloc(0))
      : journal.lines
  const live = await gens.live()
  const pointer = choosePointer({ stored, lines, live, rejected: await gens.rejected() })
  const found = { pointer, fault, lastStateOp: await gens.lastOp() } as const
  if (fault === 'JOURNAL_NEWER') return found
  if (pointer === null) {
    if (stored !== null) await disk.rename(path, `${path}.stale`)
    const gen = live ?? (await unrecordedGen(gens, lines))
    if (gen === null) return found
    log('pointer-lost', { gen, text: 'the app data is kept, and the next install uses it' })
    await gens.linkLive(gen)
    return found
  }
  try {
    if (pointer !== stored) {
      await disk.writeDurable(path, encodePointer(pointer))
      log('pointer-rebuilt', { release: pointer.release, gen: pointer.gen })
    }
    await gens.linkLive(pointer.gen)
  } catch (error) {
    // A full disk must not keep the app from starting; the next start repeats the repair.
    if (!isOtaError(error)) throw error
    log('pointer-not-repaired', { message: error.message })
  }
  return found
}

async function readPointer(disk: Disk, log: Log, path: string): Promise<Pointer | 'newer' | null> {
  const bytes = await disk.read(path)
  if (bytes === null) return null
  try {
    return decodePointer(bytes)
  } catch (error) {
    log('pointer-damaged', { path })
    if (isOtaError(error, 'JOURNAL_DAMAGED')) return null
    if (isOtaError(error, 'JOURNAL_NEWER')) return 'newer'
    throw error
  }
}

/** The newest data, unless the journal shows that it is from an unfinished first install. */
async function unrecordedGen(
  gens: Generations,
  lines: readonly JournalDraft[]
): Promise<string | null> {
  const gen = await gens.newestWithData()
  return lines.some((line) => line.tag === 'edge' && line.gen === gen) ? null : gen
}

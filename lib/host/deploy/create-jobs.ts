import type { Clock, Disk, Log } from '../../core/base/ports.ts'
import type { Event } from '../../core/cutover/events.ts'
import type { CutoverState } from '../../core/cutover/state.ts'
import type { AppControl } from './supervisor/control.ts'
import { BackgroundJobs } from './background-jobs.ts'
import type { DeployerOptions } from './deployer-options.ts'
import type { FailureStore } from './diagnostics/failure-store.ts'
import type { FileExecutor } from './install/file-executor.ts'
import type { Home } from './home/home.ts'
import { shadowCapabilities } from './shadow/capabilities.ts'
import { Rehearsal } from './shadow/rehearsal.ts'
import type { Freezer } from './snapshot/take-snapshot.ts'
import { Migrator } from './state/migrator.ts'
import type { RunnerSet } from './runner/runner-set.ts'

interface JobParts extends Pick<DeployerOptions, 'capabilities' | 'local'> {
  readonly clock: Clock
  readonly disk: Disk
  readonly log: Log
  readonly home: Home
  readonly runners: RunnerSet
  readonly files: FileExecutor
  readonly failures: FailureStore
  readonly control: AppControl
  readonly state: () => CutoverState
  readonly emit: (event: Event) => void
}

/** Assembles the rehearsals and migrations of a deployer. */
export function createJobs(parts: JobParts): BackgroundJobs {
  const { clock, disk, log, home, runners, files, failures, local, emit } = parts
  const { capabilities: sandbox = shadowCapabilities() } = parts
  const verify = async (release: string) => await files.verifyInstalled(release)
  const state = new Migrator(clock, disk, log, {
    ...sandbox,
    home,
    local,
    verify,
    failures,
    sandboxOf: (spec) => runners.programOf(spec)
  })
  const rehearsal = new Rehearsal(clock, disk, log, {
    ...sandbox,
    home,
    state,
    failures,
    verify,
    sandboxOf: (spec) => runners.find(spec)?.program,
    app: () => freezerOf(parts),
    onEvent: emit
  })
  const discard = async (op: number): Promise<void> => {
    await files.perform({ tag: 'discard', op })
  }
  return new BackgroundJobs({ rehearsal, state, discard, emit })
}

/** Pauses the writes of the live process; null if none runs. */
function freezerOf({ state, control }: JobParts): Freezer | null {
  const { live, slots } = state()
  const status = slots[live]?.status
  if (status === undefined || status === 'down') return null
  return {
    freeze: async () => await control.freeze(live),
    thaw: async () => await control.thaw(live)
  }
}

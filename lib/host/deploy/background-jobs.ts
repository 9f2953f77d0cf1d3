/**
 * Runs the slow commands of an upgrade in the background: data migrations and test starts (shadows). It also
 * finds the sandbox (jail) that they need.
 */
import { unreachable } from '../../core/base/assert.ts'
import type { Command } from '../../core/cutover/commands.ts'
import type { Event } from '../../core/cutover/events.ts'
import type { Reason } from '../../core/cutover/failure-reasons.ts'
import type { CutoverState } from '../../core/cutover/state.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import { findJail, type JailLookup } from '../sandbox/jail/jail.ts'
import { canMonitorEgress } from '../sandbox/egress/probe.ts'
import type { FailureStore } from './diagnostics/failure-store.ts'
import type { FileExecutor } from './install/file-executor.ts'
import type { ProcessMonitor } from './supervisor/process-monitor.ts'
import type { DeployerOptions } from './deployer-options.ts'
import type { AppControl } from './supervisor/control.ts'
import type { OperatorHooks } from './state/operator-hooks.ts'
import { PreInstallCheck, type PreInstallCommand } from './shadow/pre-install-check.ts'
import type { Freezer } from './snapshot/take-snapshot.ts'
import { Migrator, type StateCommand } from './state/migrator.ts'
import type { RunnerSet } from './runner/runner-set.ts'
import type { PreInstallOptions } from './shadow/options.ts'
import type { HomeContext } from './spec/installation.ts'

interface JobParts extends HomeContext, Pick<DeployerOptions, 'capabilities' | 'local'> {
  readonly runners: RunnerSet
  readonly files: FileExecutor
  readonly failures: FailureStore
  readonly control: AppControl
  readonly furtherProcesses: ProcessMonitor
  readonly hooks: OperatorHooks
  readonly verify: (release: string) => Promise<Reason | null>
  readonly state: () => CutoverState
  readonly emit: (event: Event) => void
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

/**
 * Lazily detects and caches the jail and the egress monitoring mode. A failed jail lookup is
 * retried, because its cause may have been fixed.
 */
export function shadowCapabilities(path?: string): Pick<PreInstallOptions, 'jail' | 'watches'> {
  let jail: Promise<JailLookup> | null = null
  let mode: ReturnType<PreInstallOptions['watches']> | null = null
  return {
    async jail() {
      jail ??= findJail({ kinds: ['unshare'], ...(path === undefined ? {} : { path }) })
      const found = await jail
      if (found.tag === 'none') jail = null
      return found
    },
    async watches(found) {
      mode ??= canMonitorEgress(found, 'full').then(async (isFull) => {
        if (isFull) return 'full'
        return (await canMonitorEgress(found, 'count')) ? 'count' : null
      })
      return await mode
    }
  }
}

export type BackgroundCommand =
  | PreInstallCommand
  | StateCommand
  | Extract<Command, { tag: 'discard' }>

/**
 * Runs pre-install checks and migrations, which can take minutes and must not delay a start or a rollback.
 * Migrations and discards share one queue.
 */
export class BackgroundJobs {
  readonly #parts: JobParts
  readonly #migrator: Migrator
  readonly #preInstallCheck: PreInstallCheck
  /** Incremented when a pre-install check ends, so that late results are dropped. */
  #round = 0
  readonly #queue = new SerialQueue()

  constructor(parts: JobParts) {
    const { runners, emit } = parts
    const common = { ...parts, ...(parts.capabilities ?? shadowCapabilities()) }
    this.#parts = parts
    this.#migrator = new Migrator({ ...common, sandboxOf: (spec) => runners.programOf(spec) })
    this.#preInstallCheck = new PreInstallCheck({
      ...common,
      state: this.#migrator,
      sandboxOf: (spec) => runners.find(spec)?.program,
      app: () => freezerOf(parts),
      onEvent: emit
    })
  }

  /** Resolves when finished or cancelled. A release's failure is an event, not a rejection. */
  async perform(command: BackgroundCommand): Promise<void> {
    const { files, furtherProcesses, emit } = this.#parts
    switch (command.tag) {
      case 'migrate':
      case 'down':
        await this.#queue.run(async () => {
          await furtherProcesses.stopReplaced()
          emit(await this.#migrator.perform(command))
        })
        break
      case 'discard':
        await this.#queue.run(async () => await files.perform(command))
        break
      case 'end-shadow':
        this.#round++
        await this.#preInstallCheck.perform(command)
        break
      case 'snapshot':
      case 'rehearse':
      case 'shadow': {
        const round = this.#round
        const answer = await this.#preInstallCheck.perform(command)
        if (answer !== null && round === this.#round) emit(answer)
        break
      }
      default:
        unreachable(command)
    }
  }

  async close(): Promise<void> {
    this.#round++
    await this.#preInstallCheck.end(null)
  }
}

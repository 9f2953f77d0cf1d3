import type { Pointer } from '../../../core/records/current-pointer.ts'
import type {
  HandoverCheckCommand,
  Runner,
  RunnerContext,
  RunnerService,
  SlotExecutor
} from './runner.ts'
import type { RunnerSet } from './runner-set.ts'

/** The services of all runners of one deployer. */
export class RunnerServices {
  readonly #services = new Map<Runner, RunnerService>()

  constructor(runners: RunnerSet, context: RunnerContext) {
    for (const runner of runners.all) {
      if (runner.open !== undefined) this.#services.set(runner, runner.open(context))
    }
  }

  /** Null if the launcher holds the runner's releases. */
  slotsOf(runner: Runner): SlotExecutor | null {
    return this.#services.get(runner)?.slots ?? null
  }

  async start(): Promise<void> {
    for (const service of this.#services.values()) await service.start?.()
  }

  /** What the services add to `machine` in the node's status. */
  status(): object {
    const status = {}
    for (const service of this.#services.values()) Object.assign(status, service.status?.())
    return status
  }

  async isCheckDue(op: number, release: string): Promise<boolean> {
    for (const { handoverCheck } of this.#services.values()) {
      if ((await handoverCheck?.isDue(op, release)) === true) return true
    }
    return false
  }

  /** False if no runner has a check of its own for the release. */
  async beginCheck(command: HandoverCheckCommand): Promise<boolean> {
    for (const { handoverCheck } of this.#services.values()) {
      if ((await handoverCheck?.begin(command)) === true) return true
    }
    return false
  }

  async onFlipped(pointer: Pointer): Promise<void> {
    for (const service of this.#services.values()) await service.onFlipped?.(pointer)
  }

  async releasesInUse(): Promise<readonly string[]> {
    const releases: string[] = []
    for (const service of this.#services.values()) {
      releases.push(...((await service.releasesInUse?.()) ?? []))
    }
    return releases
  }

  close(): void {
    for (const service of this.#services.values()) service.close()
  }
}

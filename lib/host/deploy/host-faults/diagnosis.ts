/** Decides whether a fault of this host explains a failure. */
import { join } from 'node:path'
import type { Clock, Disk } from '../../../core/base/ports.ts'
import { systemPath } from '../../sandbox/jail/system-mounts.ts'
import type { Pair } from '../../../core/records/current-pointer.ts'
import { readOtaJson, type LocalApp } from '../spec/runspec.ts'
import type { Failure } from '../diagnostics/failure-store.ts'
import type { Home } from '../home/home.ts'
import { checkRequirement } from '../requirements/check-requirement.ts'
import { DiskUsage } from './disk-usage.ts'
import type { HostFault, Requirement } from '../requirements/requirement.ts'
import { hintOf, programSuspects, type FailedStage } from '../requirements/suspects.ts'
import { installationOf, readInstallation } from '../spec/installation.ts'
import type { RunnerSet } from '../runner/runner-set.ts'

export interface DiagnosisDeps {
  readonly clock: Clock
  readonly disk: Disk
  readonly home: Home
  readonly local: () => LocalApp
  readonly runners: RunnerSet
}

/** Each method returns the fault that it found on the host, or null. */
export class Diagnosis {
  readonly #deps: DiagnosisDeps
  readonly #usage: DiskUsage

  constructor(deps: DiagnosisDeps) {
    this.#deps = deps
    this.#usage = new DiskUsage(deps.clock)
  }

  onTrialStart({ release, gen }: Pair): void {
    this.#usage.onStart(this.#deps.home.places(release, gen))
  }

  /** Looks for missing programs while the running version is still undisturbed. */
  async beforeStart(pair: Pair): Promise<HostFault | null> {
    // The operator's hook may install them.
    if (this.#deps.local().hooks.before !== null) return null
    const app = await readInstallation(this.#deps, pair)
    return await this.firstFault(this.#deps.runners.of(app.spec).requirements(app))
  }

  /** For a failure of the release's own code. */
  async ofRelease(pair: Pair, failure: Failure, stage: FailedStage): Promise<HostFault | null> {
    const app = await readInstallation(this.#deps, pair)
    const suspects = await this.#deps.runners.of(app.spec).suspects(app, failure, stage)
    const fault = await this.firstFault(suspects)
    const mayBeOwnFault = stage === 'app' && fault?.reason === 'disk'
    return mayBeOwnFault && (await this.#usage.hasFilledDisk(app.paths)) ? null : fault
  }

  async ofOperatorHook(failure: Failure): Promise<HostFault | null> {
    const { home, local } = this.#deps
    const program = (name: string) =>
      ({ kind: 'program', name, path: systemPath, tree: home.run, by: 'daemon' }) as const
    const names = local().hooks.before?.slice(0, 1) ?? []
    return await this.firstFault([
      ...programSuspects(hintOf(failure), program),
      ...names.map(program)
    ])
  }

  /** For an `[app] command` that was not found. */
  async ofLocalCommand(release: string): Promise<HostFault | null> {
    const { disk, home, local, runners } = this.#deps
    const ota = await readOtaJson(disk, home.tree(release))
    const runner = runners.accepting(ota)
    const spec = await runner.createSpec({ release, ota }, local(), this.#deps)
    return await this.firstFault(runner.requirements(installationOf(this.#deps, spec)))
  }

  /** For a write of the daemon that was denied. */
  async ofHome(): Promise<HostFault | null> {
    const paths = ['tmp', 'versions', 'state', ''].map((name) => join(this.#deps.home.path, name))
    return await this.firstFault(
      paths.map((path) => ({ kind: 'access', path, mode: 'write', by: 'daemon' }))
    )
  }

  async firstFault(requirements: readonly Requirement[]): Promise<HostFault | null> {
    const { home, local, runners } = this.#deps
    for (const requirement of requirements) {
      const fault = await (requirement.kind === 'runner'
        ? runners.check(requirement, home, local())
        : checkRequirement(requirement, home))
      if (fault !== null) return fault
    }
    return null
  }
}

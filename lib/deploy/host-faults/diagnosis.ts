/** Decides whether a fault of this host explains a failure. */
import { dirname, join } from 'node:path'
import type { Clock, Disk } from '../../base/ports.ts'
import type { Reason } from '../../cutover/failure-reasons.ts'
import { systemPath } from '../../host/sandbox/jail/system-mounts.ts'
import type { AppUser } from '../../host/sandbox/privileges/app-user.ts'
import type { Pair } from '../../records/current-pointer.ts'
import { mergeRunSpec, readOtaJson, readRunSpec, type LocalApp } from '../app/runspec.ts'
import type { Failure } from '../diagnostics/failure-store.ts'
import type { Home } from '../home/home.ts'
import { checkRequirement } from './check-requirement.ts'
import { DiskUsage } from './disk-usage.ts'
import type { HostFault, Requirement } from './requirement.ts'
import {
  appProgram,
  declaredPrograms,
  hintOf,
  programSuspects,
  liveSuspects,
  type Installation
} from './suspects.ts'

export interface DiagnosisDeps {
  readonly clock: Clock
  readonly disk: Disk
  readonly home: Home
  readonly local: () => LocalApp
  readonly user?: AppUser | null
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
    return await this.firstFault(declaredPrograms(await this.#installation(pair)))
  }

  async ofProcess(pair: Pair, failure: Failure): Promise<HostFault | null> {
    const app = await this.#installation(pair)
    const fault = await this.firstFault(liveSuspects(app, failure))
    return fault?.reason === 'disk' && (await this.#usage.hasFilledDisk(app.paths)) ? null : fault
  }

  async ofShadow(pair: Pair, failure: Failure): Promise<HostFault | null> {
    const app = await this.#installation(pair)
    const program = (name: string) => appProgram(app, name.replace(/^\/app\/tree\//, './'))
    return await this.firstFault([
      ...programSuspects(hintOf(failure), program),
      ...declaredPrograms(app)
    ])
  }

  /** For a failed `migrate` or `check` command of the release. */
  async ofStateHook(release: string, reason: Reason, failure: Failure): Promise<HostFault | null> {
    const { disk, home } = this.#deps
    const tree = home.tree(release)
    const { migrate, check } = await readOtaJson(disk, tree)
    const path = `${dirname(process.execPath)}:${systemPath}`
    const program = (name: string) =>
      ({ kind: 'program', name: name.replace(/^\/app\//, './'), path, tree, by: 'daemon' }) as const
    const names = (reason === 'check' ? check : migrate)?.run.slice(0, 1) ?? []
    return await this.firstFault([
      ...programSuspects(hintOf(failure), program),
      ...names.map(program)
    ])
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
    const { disk, home, local } = this.#deps
    const ota = await readOtaJson(disk, home.tree(release))
    const spec = mergeRunSpec({ release, ota }, local())
    const app = { spec, paths: home.places(release, ''), home: home.path }
    return await this.firstFault(declaredPrograms(app))
  }

  /** For a write of the daemon that was denied. */
  async ofHome(): Promise<HostFault | null> {
    const paths = ['tmp', 'versions', 'state', ''].map((name) => join(this.#deps.home.path, name))
    return await this.firstFault(
      paths.map((path) => ({ kind: 'access', path, mode: 'write', by: 'daemon' }))
    )
  }

  async firstFault(requirements: readonly Requirement[]): Promise<HostFault | null> {
    const { home, user = null } = this.#deps
    for (const requirement of requirements) {
      const fault = await checkRequirement(requirement, { user, run: home.run })
      if (fault !== null) return fault
    }
    return null
  }

  async #installation({ release, gen }: Pair): Promise<Installation> {
    const { disk, home } = this.#deps
    const spec = await readRunSpec(disk, home.runSpec(release))
    return { spec, paths: home.places(release, gen), home: home.path }
  }
}

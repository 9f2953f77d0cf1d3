import { OtaError, orNull } from '../../../core/base/errors.ts'
import type { OtaJson } from '../../../core/records/ota-json/types.ts'
import type { Site } from '../spec/installation.ts'
import type { RunSpec } from '../spec/runspec-format.ts'
import { readRunSpec, type LocalApp } from '../spec/runspec.ts'
import type { Program, Runner } from './runner.ts'
import type { Home } from '../home/home.ts'
import type { HostFault, RequirementOf } from '../requirements/requirement.ts'

/** Finds a release's runner, the code for its kind: process, container or data. The first match is chosen. */
export class RunnerSet {
  readonly all: readonly Runner[]

  constructor(runners: readonly Runner[]) {
    this.all = runners
  }

  /** The `stateFolder` of each runner that has one. */
  get stateFolders(): readonly string[] {
    return this.all.flatMap(({ stateFolder }) => stateFolder ?? [])
  }

  /** Throws `UNSUPPORTED`. */
  accepting(ota: OtaJson): Runner {
    return this.all.find((runner) => runner.accepts(ota)) ?? refuse(ota.name)
  }

  /** Null for a spec of a newer daemon that has more runners. */
  find(spec: RunSpec): Runner | null {
    return this.all.find((runner) => runner.owns(spec)) ?? null
  }

  /** Throws `UNSUPPORTED`. */
  of(spec: RunSpec): Runner {
    return this.find(spec) ?? refuse(spec.name)
  }

  /** Throws `UNSUPPORTED`, also for a release that has no program. */
  programOf(spec: RunSpec): Program {
    return this.of(spec).program ?? refuse(spec.name)
  }

  /** The runner and spec of an installed release; null if the spec cannot be read or is unknown. */
  async lookUp(
    { disk, home }: Site,
    release: string
  ): Promise<{ readonly runner: Runner; readonly spec: RunSpec } | null> {
    const spec = await orNull(() => readRunSpec(disk, home.runSpec(release)))
    const runner = spec && this.find(spec)
    return spec && runner && { runner, spec }
  }

  /** Null if the requirement is met, or is that of a newer daemon's runner. */
  async check(
    requirement: RequirementOf<'runner'>,
    home: Home,
    local: LocalApp
  ): Promise<HostFault | null> {
    const { check: name, subject = '' } = requirement
    const { checks } = this.all.find((runner) => Object.hasOwn(runner.checks ?? {}, name)) ?? {}
    const fault = (await checks?.[name]?.(subject, home, local)) ?? null
    return fault && { ...fault, requirement }
  }

  /** True if unknown, so that nothing that an app wrote is taken for damage. */
  async writesToTree(site: Site, release: string): Promise<boolean> {
    return (await this.lookUp(site, release))?.runner.writesToTree ?? true
  }
}

function refuse(name: string): never {
  throw new OtaError('UNSUPPORTED', `this version of ota-node cannot run the release of "${name}"`)
}

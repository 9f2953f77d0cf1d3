import { basename, join } from 'node:path'
import { isDataRelease } from '../../../../core/records/ota-json/data-release.ts'
import { finding, type Finding } from '../../diagnostics/finding.ts'
import { appProgram, liveSuspects, programsOf } from '../../requirements/suspects.ts'
import type { Requirement } from '../../requirements/requirement.ts'
import type { Runner, RunnerContext, RunnerService } from '../../runner/runner.ts'
import type { Installation, Site } from '../../spec/installation.ts'
import { mergeRunSpec, noLocalApp } from '../../spec/runspec.ts'
import { Activation } from './activation.ts'
import { DataKeeper } from './data-keeper.ts'
import { readDataView, type DataView } from './data-link.ts'
import { DataSlots } from './data-slots.ts'
import { isDataSpec } from './data-spec.ts'
import { HandoverValidation } from './handover-validation.ts'
import type { ServiceView } from './managed-service.ts'
import { permissionFor, serviceSettingsOf, serviceSpec } from './service-settings.ts'
import { checkPrivilege } from './check-privilege.ts'
import { checkUnit, unitSuspects } from './check-unit.ts'

export interface DataStatus {
  /** Where other programs read a data release. Absent if none is in use. */
  readonly data?: DataView
  /** Present if that release has an `activate` command. */
  readonly service?: ServiceView
}

/** Releases without a program, which other programs read through the link `data` in the home. */
export const dataRunner: Runner = {
  accepts: isDataRelease,
  owns: isDataSpec,
  writesToTree: false,
  async createSpec(candidate, local) {
    const { activate } = candidate.ota
    if (activate !== undefined) return serviceSpec(candidate, activate, local)
    // Of the operator's settings, only the environment applies to a validation command.
    return mergeRunSpec(candidate, { ...noLocalApp, env: local.env })
  },
  requirements,
  checks: {
    privilege: async (command, home, local) => checkPrivilege(command, home, local),
    unit: checkUnit
  },
  async suspects(app, failure) {
    const suspects = liveSuspects(app, failure, requirements(app))
    if (serviceSettingsOf(app.spec) === null) return suspects
    return [...unitSuspects(failure.output), ...suspects.filter(appliesToService)]
  },
  doctor: async (site, installed) =>
    installed === null ? [] : [await checkLink(site, installed.release)],
  async status({ disk, home }): Promise<DataStatus> {
    const data = await readDataView(disk, home.path)
    return data === null ? {} : { data }
  },
  open
}

function open(context: RunnerContext): RunnerService {
  const activation = new Activation(context)
  const onMove = (release: string | null): void => slots.stopServicesExcept(release)
  const keeper = new DataKeeper({ ...context, activation, onMove })
  const slots: DataSlots = new DataSlots({ ...context, activation, keeper })
  const handoverCheck = new HandoverValidation(context)
  return {
    slots,
    handoverCheck,
    start: async () => await keeper.maintain(),
    onFlipped: async (pointer) => await keeper.onFlipped(pointer),
    releasesInUse: async () => await keeper.releasesInUse(),
    status: (): DataStatus => (slots.serviceView === null ? {} : { service: slots.serviceView }),
    close() {
      for (const part of [keeper, slots, handoverCheck, activation]) part.close()
    }
  }
}

function requirements(app: Installation): readonly Requirement[] {
  const programs = programsOf(app, app.spec.validate ?? [])
  const { activate } = serviceSettingsOf(app.spec) ?? {}
  if (activate === undefined) return programs
  const program = appProgram(app, activate.run[0] ?? '')
  const permission = permissionFor(activate)
  if (permission === null) return [...programs, program]
  return [...programs, { ...program, by: 'daemon' }, permission]
}

/** A service has a user of its own, and is meant to hold its port. */
function appliesToService({ kind }: Requirement): boolean {
  return kind !== 'access' && kind !== 'port' && kind !== 'low-port'
}

async function checkLink({ disk, home }: Site, release: string): Promise<Finding> {
  const view = await readDataView(disk, home.path)
  if (view?.release !== release) {
    const text = `${join(home.path, 'data')} does not lead to the installed release`
    const next = 'move anything else of that name away: the node restores the link'
    return finding('data', 'fail', text, next)
  }
  const { path, closedFolder } = view
  if (closedFolder === null) return finding('data', 'ok', `every user can read ${path}`)
  if (basename(closedFolder) === 'versions') {
    const remedy = `admit a reader with: setfacl -m u:USER:x ${closedFolder}`
    return finding('data', 'ok', `${path} is closed to other users; ${remedy}`)
  }
  const text = `other users cannot read ${path}, because they may not enter ${closedFolder}`
  return finding('data', 'warn', text, `if they need it, run: chmod o+x ${closedFolder}`)
}

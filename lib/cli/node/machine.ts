import type { Disk } from '../../base/ports.ts'
import { readRunSpec } from '../../host/app/runspec.ts'
import type { Failure } from '../../host/diagnostics/failures.ts'
import { isGrouped } from '../../host/doctor/examine.ts'
import type { Home } from '../../host/files/home.ts'
import { findMeans } from '../../host/rights/drop.ts'
import { limitsOf, type LimitsView } from '../../host/rights/limits.ts'
import type { AppUser } from '../../host/rights/user.ts'
import { readShadowReport, showShadowReport } from '../../host/shadow/report.ts'
import { paramsInForce, type ParamsInForce } from './params.ts'
import { detailLines } from './failure-details.ts'

/** What holds the app of this node, and what a shadow found of the release it is about. */
export interface MachineView {
  /** Whom the app runs as; null: as the daemon itself, so that nothing keeps the two apart. */
  readonly user: string | null
  /** The operator's command stands in place of the release's. */
  readonly overridden: boolean
  /** Why the configuration is not in force; null or absent: it is. */
  readonly configFault?: string | null
  /** Null: nothing is installed, or its run spec cannot be read. */
  readonly limits: LimitsView | null
  /** The last shadow of the release under way, else of the one that runs; lines for people. */
  readonly shadow: readonly string[]
  /** Recent failures on this machine, oldest first. */
  readonly failures?: readonly Failure[]
  /** In force; null: the app takes none. */
  readonly params: ParamsInForce | null
}

export interface MachineParts {
  readonly disk: Disk
  readonly home: Home
  readonly user: AppUser | null
  readonly launcherPid: number
  readonly failures: () => readonly Failure[]
  readonly configFault: () => string | null
}

/** Releases that a view is about. */
export interface MachineNames {
  readonly running: string | null
  readonly next: string | null
}

/** Looked for once: what a machine can do stays as it is while a daemon runs. */
let known: ReturnType<typeof findMeans> | null = null

/** Looks at the run spec, the means of this machine and the report. */
export async function machineView(
  { disk, home, user, launcherPid, configFault, failures }: MachineParts,
  names: MachineNames
): Promise<MachineView> {
  const { running, next } = names
  const about = next ?? running
  const spec = running === null ? null : await specOf(disk, home, running)
  const means = await (known ??= findMeans({ look: true }))
  const group = (await isGrouped(launcherPid)) ? home.path : null
  return {
    user: user?.name ?? null,
    overridden: spec?.overridden ?? false,
    configFault: configFault(),
    limits: spec === null ? null : limitsOf(spec.limits, { ...means, cgroup: group }, user),
    shadow: about === null ? [] : await shadowLines(disk, home, about, next !== null),
    failures: failures(),
    params: await paramsInForce(disk, home, running)
  }
}

/** `detailed` adds the output of an inconclusive shadow; a failed one is among the failures. */
async function shadowLines(disk: Disk, home: Home, release: string, detailed: boolean) {
  const report = await readShadowReport(disk, home.path, release)
  if (report === null) {
    const isOff = (await specOf(disk, home, release))?.shadow.policy === 'off'
    return isOff ? ['shadow skipped: the release turns it off'] : []
  }
  const details = detailed && report.shadow === 'unavailable' ? detailLines(report) : []
  return [...showShadowReport(report), ...details]
}

async function specOf(disk: Disk, home: Home, release: string) {
  const path = home.runSpec(release)
  return (await disk.stat(path))?.type === 'file' ? await readRunSpec(disk, path) : null
}

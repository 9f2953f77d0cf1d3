/** Reports how the app is deployed: its user, limits, parameters, last shadow and failures. */
import type { Disk } from '../../core/base/ports.ts'
import type { UncleanStopsView } from '../../core/cutover/edges/unclean-stops.ts'
import type { ReportedFailure } from '../../core/records/failure-report.ts'
import type { Probe } from '../../core/records/ota-json/probes.ts'
import { mainProcess } from '../../core/records/ota-json/process-names.ts'
import type { LocalProcess } from '../../core/rollout/analysis/view.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import { limitsWarning } from '../../host/container/cgroups.ts'
import type { Deployer } from '../../host/deploy/deployer.ts'
import type { Failure } from '../../host/deploy/diagnostics/failure-store.ts'
import type { Home } from '../../host/deploy/home/home.ts'
import type { CommandPhase } from '../../host/deploy/install/release-command.ts'
import { runners, type RunnerStatus } from '../../host/deploy/runners/registry.ts'
import type { SettingsView } from '../../host/deploy/settings-handover.ts'
import { formatShadowReport, readShadowReport } from '../../host/deploy/shadow/report.ts'
import { ignoresArguments } from '../../host/deploy/spec/local-arguments.ts'
import { isSelected, selectedProcesses } from '../../host/deploy/spec/processes.ts'
import type { RunSpec } from '../../host/deploy/spec/runspec-format.ts'
import { readRunSpec } from '../../host/deploy/spec/runspec.ts'
import type { DataCopy } from '../../host/deploy/state/copy-store.ts'
import type { UnfollowedHook } from '../../host/deploy/state/final-hook.ts'
import { appliedLimits } from '../../host/deploy/supervisor/applied-limits.ts'
import type { ProcessMonitor } from '../../host/deploy/supervisor/process-monitor.ts'
import type { Kill } from '../../host/launcher/logs.ts'
import type { AppUser } from '../../host/sandbox/privileges/app-user.ts'
import type { LimitsView } from '../../host/sandbox/privileges/limits.ts'
import { readLastRegressions } from '../node/analysis/last-regression.ts'
import type { ProcessRow } from '../processes/process-status.ts'
import { readActiveParams, type ActiveParams } from './app-params.ts'
import { checkFailures } from './broken-checks.ts'
import { detailLines, type ShownFailure } from './failure-details.ts'

/** `alive` asks only that the process keeps running. */
const asksApp = ({ tag }: Probe): boolean => tag !== 'alive'

/** The processes of the installed release, without those that only other nodes run. */
export function localProcesses({
  spec,
  view
}: Pick<ProcessMonitor, 'spec' | 'view'>): readonly LocalProcess[] {
  if (spec === null || spec.argv.length === 0) return []
  const further = selectedProcesses(spec)
    .filter(
      ({ name, servers, schedule }) =>
        servers === 'all' || schedule !== null || view.elected.includes(name)
    )
    .map(({ name, health, schedule }) => ({
      name,
      hasProbe: health !== undefined && asksApp(health.probe),
      isScheduled: schedule !== null
    }))
  const main = { name: mainProcess, hasProbe: spec.probes.some(asksApp), isScheduled: false }
  return isSelected(spec, mainProcess) ? [main, ...further] : further
}

/** The `machine` field of the status response. */
export interface DeploymentView extends RunnerStatus {
  /** The app's user. Null if it runs as the daemon's user, without isolation. */
  readonly user: string | null
  /** Those that the operator has granted that user. Absent if there are none. */
  readonly capabilities?: readonly string[]
  /** Present if the running app is isolated in another way than by `user`. */
  readonly isolation?: string
  /** Whether the operator's command overrides the release's. */
  readonly overridden: boolean
  /** How many of the running app's arguments are from `[app] args`. Absent if none. */
  readonly ownArguments?: number
  /** The reason the configuration could not be applied, if any. */
  readonly configFault?: string | null
  /** Older daemons omit it. */
  readonly settings?: SettingsView
  /** Null: nothing is installed, or its run spec cannot be read. */
  readonly limits: LimitsView | null
  /** The formatted shadow report of the next release, or else of the running one. */
  readonly shadow: readonly string[]
  /** The same without the app's output if the run was inconclusive, or null. Older daemons omit it. */
  readonly inconclusiveShadow?: readonly string[] | null
  /** Recent failures on this machine, oldest first. */
  readonly failures?: readonly Failure[]
  /** The last failures of readings and of `verify.peer`. Absent if there are none. */
  readonly checkFailures?: readonly ShownFailure[]
  /** The active parameters, or null if the app has none. */
  readonly params: ActiveParams | null
  /** Some of what the app wrote outside its persistent paths, relative to the home. Absent if none. */
  readonly written?: readonly string[]
  /** The copies of the app's data from before a release that has failed. Absent if none. */
  readonly dataCopies?: readonly DataCopy[]
  /** Present while the next release's command runs or waits for its turn. */
  readonly releaseCommand?: CommandPhase
  /** The workers and scheduled jobs of the installed release. Absent if it has none. */
  readonly processes?: readonly ProcessRow[]
  /** Those that this server runs, with the main one. Older daemons omit it. */
  readonly localProcesses?: readonly LocalProcess[]
  /** How the app failed with the last change of variables. Absent if that has passed. */
  readonly refusedVariables?: ShownFailure
  /** The last finding of the canary analysis, with the lines behind it. */
  readonly finding?: ShownFailure
  /** Set if this server leaves out the main process. */
  readonly isMainOff?: true
  /** The last processes that had to be killed, oldest first. Absent if none. */
  readonly kills?: readonly Kill[]
  /** Present if `hooks.before` has run, an app serves again, and no hook has followed. */
  readonly unfollowedHook?: UnfollowedHook
  /** Present while the machine has recently gone down soon after the app's start. */
  readonly uncleanStops?: UncleanStopsView
  /** About the running app, such as a private port that other machines can reach. Absent if none. */
  readonly warnings?: readonly string[]
}

export interface DeploymentReleases {
  readonly running: string | null
  readonly next: string | null
}

const ignoredArgumentsText =
  '[app] args has no effect, because the start script of the release does not pass on "$@"; ask its signers for that, or set [app] command'

export async function readDeploymentView(
  disk: Disk,
  deployer: Deployer,
  user: AppUser | null,
  { running, next }: DeploymentReleases
): Promise<DeploymentView> {
  const { home, folders, settings } = deployer
  const subject = next ?? running
  const spec = running === null ? null : await readSpecIfPresent(disk, home, running)
  const isolation = spec === null ? null : runners.find(spec)?.program?.describeIsolation?.(spec)
  const isIsolated = typeof isolation === 'string'
  const added: RunnerStatus = {}
  for (const runner of runners.all) Object.assign(added, await runner.status?.({ disk, home }))
  const { paths } = folders.written
  const { phase } = folders.command
  const unenforced = isIsolated && spec !== null ? limitsWarning(spec.limits) : null
  const warnings = [...(running === null ? [] : deployer.warningsOf(running)), ...folders.warnings]
  const { uncleanStops, persistDisk } = deployer
  if (persistDisk.fault !== null) warnings.push(persistDisk.fault)
  if (unenforced !== null) warnings.push(`${unenforced.text}; ${unenforced.remedy}`)
  if (spec !== null && (await ignoresArguments(disk, spec, home.tree(spec.release))))
    warnings.push(ignoredArgumentsText)
  const failedChecks = checkFailures(deployer, running)
  const copies = await deployer.copies.store.list()
  const failed = deployer.copies.store.failedAmong(copies)
  const isFailing = deployer.failures.all.some(({ release }) => release === running)
  const dataCopies = copies.filter(
    (one) => one.bytes > 0 && (failed.includes(one) || (isFailing && one.release === running))
  )
  const { unfollowed } = deployer.hooks.final
  return {
    ...added,
    ...(unfollowed && { unfollowedHook: unfollowed }),
    ...(spec?.args && hasProgram(spec) && { ownArguments: spec.args.length }),
    ...(isIsolated && { isolation }),
    ...(uncleanStops && { uncleanStops }),
    ...(warnings.length > 0 && { warnings }),
    ...(phase !== null && { releaseCommand: phase }),
    ...(paths.length > 0 && { written: paths }),
    ...(dataCopies.length > 0 && { dataCopies }),
    ...(spec !== null && !isSelected(spec, mainProcess) && { isMainOff: true }),
    ...lastFindings(
      (await readLastRegressions(disk, home.path)).map((one) =>
        one.source === 'variables' ? one : deployer.mask.hideInReport(one)
      )
    ),
    localProcesses: localProcesses(deployer.furtherProcesses),
    user: user?.name ?? null,
    ...(user?.capabilities && { capabilities: user.capabilities }),
    overridden: spec?.overridden ?? false,
    configFault: settings.view.fault ?? null,
    settings: settings.view,
    limits:
      spec === null || !hasProgram(spec)
        ? null
        : await appliedLimits(spec.limits, { user, program: runners.find(spec)?.program }),
    ...(await shadowView(disk, home, subject, next !== null)),
    failures: deployer.failures.shown,
    ...(failedChecks.length > 0 && { checkFailures: failedChecks }),
    params: await readActiveParams(disk, home, running),
    ...deployer.services.status()
  }
}

function lastFindings(
  saved: readonly ReportedFailure[]
): Pick<DeploymentView, 'refusedVariables' | 'finding'> {
  const shown = saved.map(
    ({ release, atMs, source, message, probe, output }) =>
      [
        source === 'variables' ? 'refusedVariables' : 'finding',
        { release: toZ32(release), atMs, source, message, probe, output, errno: null }
      ] as const
  )
  return Object.fromEntries(shown)
}

/** `detailed` adds the output of an inconclusive shadow; a failed one is among the failures. */
async function shadowView(
  disk: Disk,
  home: Home,
  release: string | null,
  detailed: boolean
): Promise<Pick<DeploymentView, 'shadow' | 'inconclusiveShadow'>> {
  const report = release === null ? null : await readShadowReport(disk, home.path, release)
  if (report === null) {
    const spec = release === null ? null : await readSpecIfPresent(disk, home, release)
    const isOff = spec?.shadow.policy === 'off' && hasProgram(spec)
    const shadow = isOff ? ['shadow skipped: the release turns it off'] : []
    return { shadow, inconclusiveShadow: null }
  }
  const lines = formatShadowReport(report)
  const isUnavailable = report.shadow === 'unavailable'
  return {
    shadow: detailed && isUnavailable ? [...lines, ...detailLines(report)] : lines,
    inconclusiveShadow: isUnavailable && report.inconclusive ? lines : null
  }
}

function hasProgram(spec: RunSpec): boolean {
  return runners.find(spec)?.program !== undefined
}

async function readSpecIfPresent(disk: Disk, home: Home, release: string) {
  const path = home.runSpec(release)
  return (await disk.stat(path))?.type === 'file' ? await readRunSpec(disk, path) : null
}

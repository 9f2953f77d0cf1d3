import { uncleanStopsMax } from '../../../core/cutover/edges/unclean-stops.ts'
import type { DataCopy } from '../../../host/deploy/state/copy-store.ts'
import type { EnforcedLimit, LimitsView } from '../../../host/sandbox/privileges/limits.ts'
import { showParam } from '../../../core/records/ota-json/params.ts'
import { formatSize } from '../../../core/base/units.ts'
import { escapeText, pluralize } from '../../../core/base/format-text.ts'
import type { DeploymentView } from '../../../daemon/status/deployment.ts'
import { mainProcess } from '../../../core/records/ota-json/process-names.ts'
import type { ProcessRow } from '../../../daemon/processes/process-status.ts'
import { describeInstances } from '../../shared/process-text.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import type { ParamsChange } from '../../../daemon/status/app-params.ts'
import { labelled, type Row } from '../../shared/problem-rows.ts'

/** Formats the `status` rows for the app's isolation, limits, parameters and last shadow. */
export function deploymentRows(view: DeploymentView): Row[] {
  const { user, limits, shadow, overridden, configFault = null } = view
  const main = view.isMainOff ? [`${mainProcess}: ${processStates.off}`] : []
  const rows = labelled('processes', [
    ...main,
    ...(view.processes ?? []).flatMap((row) => [processText(row), ...runLines(row)])
  ])
  if (view.data !== undefined) {
    const { path, closedFolder } = view.data
    rows.push(['data', escapeText(path)])
    if (closedFolder !== null)
      rows.push(['', `other users cannot enter ${escapeText(closedFolder)}`])
  }
  if (view.service !== undefined) {
    const { health, command } = view.service
    rows.push(['service', `${serviceHealth[health]}; activated by: ${escapeText(command)}`])
  }
  if (configFault !== null) {
    rows.push(['config', `not applied, the app uses the previous one: ${escapeText(configFault)}`])
  }
  rows.push(...labelled('changed', (view.written ?? []).map(escapeText)))
  rows.push(...labelled('data copy', (view.dataCopies ?? []).map(copyText)))
  if (view.releaseCommand !== undefined) {
    rows.push(['upgrade', `the release command is ${escapeText(view.releaseCommand)}`])
  }
  rows.push(...labelled('machine', uncleanStopLines(view)))
  for (const text of view.warnings ?? []) rows.push(['warning', escapeText(text)])
  if (view.unfollowedHook) rows.push(['hooks', unfollowedText(view.unfollowedHook)])
  if (overridden) rows.push(['command', 'overridden by the operator'])
  if (view.ownArguments !== undefined)
    rows.push(['arguments', `${view.ownArguments} added by the operator`])
  const granted = view.capabilities ? `, with ${view.capabilities.join(', ')}` : ''
  const byUser = user === null ? 'none: app and daemon share a user' : `user ${user}${granted}`
  rows.push(['isolation', escapeText(view.isolation ?? byUser)])
  if (limits !== null) rows.push(['limits', limitsText(limits)])
  const params = Object.entries(view.params ?? {}).map(
    ([name, value]) => `${name} ${escapeText(showParam(value))}`
  )
  return [...rows, ...labelled('parameters', params), ...labelled('shadow', shadow.map(escapeText))]
}

const upgradeNames = {
  upgraded: 'the upgrade',
  'rolled-back': 'the rolled-back upgrade',
  cancelled: 'the cancelled upgrade'
} as const

function unfollowedText(hook: NonNullable<DeploymentView['unfollowedHook']>): string {
  const { release, atMs, outcome, failure } = hook
  const ran = `hooks.before ran at ${formatTime(atMs)} for ${upgradeNames[outcome]} to ${release.slice(0, 8)}`
  if (failure !== null) return `${ran}, and hooks.finally ${escapeText(failure)}; it runs again`
  return `${ran}, and no hook followed; if its work must be undone, set hooks.finally`
}

const processStates: Readonly<Record<ProcessRow['state'], string>> = {
  running: 'running',
  starting: 'waiting to start',
  failing: 'keeps crashing',
  scheduled: 'scheduled on this node',
  elsewhere: 'on another node',
  off: 'left out by [app] processes',
  removed: 'not in this release'
}

function processText({ name, state, pids, stoppingPids, crashes, nextMs }: ProcessRow): string {
  const parts = [
    `${processStates[state]}${pids.length > 0 ? ` (pid ${pids.join(', ')})` : ''}`,
    crashes > 0 && pluralize(crashes, 'crash', 'crashes'),
    nextMs !== null && state !== 'off' && `next run ${formatTime(nextMs)}`,
    stoppingPids.length > 0 &&
      `an earlier one is finishing its job (pid ${stoppingPids.join(', ')})`
  ]
  return escapeText(`${name}: ${parts.filter((part) => part !== false).join(', ')}`)
}

function runLines({ instances = [] }: ProcessRow): readonly string[] {
  return instances
    .filter(({ state, pids }) => state !== 'worker' && pids.length > 0)
    .map(
      (one) =>
        `  ${describeInstances({ ...one, count: 1 })}, of release ${one.release.slice(0, 8)} (pid ${one.pids.join(', ')})`
    )
}

function limitsText({ memory, pids, nofile }: LimitsView): string {
  const parts = [
    ...formatLimit('memory', memory, formatSize),
    ...formatLimit('processes', pids, String),
    ...formatLimit('open files', nofile, String)
  ]
  return parts.length === 0 ? 'none set' : parts.join(', ')
}

function formatLimit(
  name: string,
  { value, by }: EnforcedLimit,
  format: (value: number) => string
): readonly string[] {
  return value === null ? [] : [`${name} ${format(value)} by ${by}`]
}

/** Formats parameter changes for `why`. */
export function formatParamChanges({ changes, refused }: ParamsChange): readonly string[] {
  if (refused !== null) return [`parameters are refused: ${escapeText(refused)}`]
  return changes.map(
    ({ name, from, to }) =>
      `parameter ${name} changes from ${escapeText(from)} to ${escapeText(to)}`
  )
}

const serviceHealth = {
  activating: 'being activated',
  starting: 'waiting for its probe',
  well: 'healthy',
  bad: 'failing'
} as const

function uncleanStopLines({ uncleanStops }: DeploymentView): readonly string[] {
  const { count = 0, suspect = null } = uncleanStops ?? {}
  const times = count === 1 ? 'once' : `${count} times in a row`
  const lines = count === 0 ? [] : [`went down uncleanly ${times}, soon after the app's start`]
  if (suspect === null) return lines
  const cause = `went down uncleanly ${uncleanStopsMax} times in a row with release ${suspect.slice(0, 8)}`
  return [`${cause}, so the node tests whether it stays up with this version`, ...lines]
}

function copyText({ path, release, atMs, bytes }: DataCopy): string {
  return `${escapeText(path)}, from ${formatTime(atMs)}, before ${release.slice(0, 8)} started; it takes ${formatSize(bytes)}`
}

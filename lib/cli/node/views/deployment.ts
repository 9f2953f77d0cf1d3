import type { EnforcedLimit, LimitsView } from '../../../host/sandbox/privileges/limits.ts'
import { showParam } from '../../../core/records/ota-json/params.ts'
import { formatSize } from '../../../core/base/units.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import type { DeploymentView } from '../../../daemon/status/deployment.ts'
import type { ParamsChange, ActiveParams } from '../../../daemon/status/app-params.ts'

/** Formats the `status` rows for the app's isolation, limits, parameters and last shadow. */
export function deploymentRows(view: DeploymentView): (readonly [string, string])[] {
  const { user, limits, shadow, overridden, configFault = null } = view
  const rows: (readonly [string, string])[] = []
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
  for (const [index, path] of (view.written ?? []).entries()) {
    rows.push([index === 0 ? 'app wrote' : '', escapeText(path)])
  }
  if (view.releaseCommand !== undefined) {
    rows.push(['upgrade', `the release command is ${escapeText(view.releaseCommand)}`])
  }
  for (const text of view.warnings ?? []) rows.push(['warning', escapeText(text)])
  if (overridden) rows.push(['command', 'overridden by the operator'])
  const byUser = user === null ? 'none: app and daemon share a user' : `user ${user}`
  rows.push(['isolation', escapeText(view.isolation ?? byUser)])
  if (limits !== null) rows.push(['limits', limitsText(limits)])
  rows.push(...paramsRows(view.params))
  for (const [index, line] of shadow.entries()) {
    rows.push([index === 0 ? 'shadow' : '', escapeText(line)])
  }
  return rows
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

function paramsRows(params: ActiveParams | null): (readonly [string, string])[] {
  return Object.entries(params ?? {}).map(([name, value], index) => [
    index === 0 ? 'parameters' : '',
    `${name} ${escapeText(showParam(value))}`
  ])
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

import type { Limited, LimitsView } from '../../../host/rights/limits.ts'
import { showParam } from '../../../records/ota-json/params.ts'
import { formatSize } from '../../../base/units.ts'
import { escapeText } from '../../frame/text.ts'
import type { MachineView } from '../machine.ts'
import type { ParamsChange, ParamsInForce } from '../params.ts'

/** Rows of `status`: what holds the app, its parameters, and the last shadow. */
export function machineRows(view: MachineView): (readonly [string, string])[] {
  const { user, limits, shadow, overridden, configFault = null } = view
  const rows: (readonly [string, string])[] = []
  if (configFault !== null) {
    rows.push([
      'config',
      `not in force, the app runs by the one before: ${escapeText(configFault)}`
    ])
  }
  if (overridden) rows.push(['command', 'the operator’s, in place of the release’s'])
  rows.push(['isolation', user === null ? 'none: app and daemon are one user' : `user ${user}`])
  if (limits !== null) rows.push(['limits', limitsText(limits)])
  rows.push(...paramsRows(view.params))
  for (const [at, line] of shadow.entries()) {
    rows.push([at === 0 ? 'shadow' : '', escapeText(line)])
  }
  return rows
}

function limitsText({ memory, pids, nofile }: LimitsView): string {
  const parts = [
    ...held('memory', memory, formatSize),
    ...held('processes', pids, String),
    ...held('open files', nofile, String)
  ]
  return parts.length === 0 ? 'none set' : parts.join(', ')
}

function held(
  name: string,
  { value, by }: Limited,
  text: (value: number) => string
): readonly string[] {
  return value === null ? [] : [`${name} ${text(value)} by ${by}`]
}

function paramsRows(params: ParamsInForce | null): (readonly [string, string])[] {
  return Object.entries(params ?? {}).map(([name, value], at) => [
    at === 0 ? 'parameters' : '',
    `${name} ${escapeText(showParam(value))}`
  ])
}

/** Lines of `why`. */
export function changeLines({ changes, refused }: ParamsChange): readonly string[] {
  if (refused !== null) return [`parameters are refused: ${escapeText(refused)}`]
  return changes.map(
    ({ name, from, to }) => `parameter ${name} becomes ${escapeText(to)}, is ${escapeText(from)}`
  )
}

/**
 * Two notices that only a node's own `status` shows: a mistake in its configuration, and an app process that
 * recently had to be killed because it did not stop in time.
 */
import { DAY } from '../../core/base/units.ts'
import { remedy, type Problem } from '../../core/problems/problem.ts'
import { formatTime } from '../../host/system/date-time.ts'
import { describeKill, type Kill } from '../../host/launcher/logs.ts'

/** Long enough for an operator who looks once a week. */
const killShownMs = 7 * DAY

export type ConfigMistake = {
  readonly text: string
  /** Whether a reload has met it. Otherwise the files have changed since the daemon started. */
  readonly isReloaded: boolean
}

export function mistakeProblem({ text }: ConfigMistake): Problem {
  return {
    kind: 'settings',
    severity: 'warning',
    channel: null,
    node: null,
    release: null,
    text: `this node keeps its previous settings, and would not start with the new ones: ${text}`,
    figure: null,
    remedies: [remedy('correct that; to check the files', { kind: 'node-config-check' })]
  }
}

/** About the latest kill, until it is old or the operator has allowed more time. */
export function killWarnings(
  kills: readonly Kill[],
  {
    nowMs,
    stopTimeoutMs = 0
  }: { readonly nowMs: number; readonly stopTimeoutMs?: number | undefined }
): readonly string[] {
  const kill = kills.at(-1)
  if (kill === undefined || nowMs - kill.atMs > killShownMs || stopTimeoutMs > kill.graceMs)
    return []
  return [`at ${formatTime(kill.atMs)}, ${describeKill(kill)}`]
}

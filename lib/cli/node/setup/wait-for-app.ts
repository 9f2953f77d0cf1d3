/** Follows a started service until its app serves, or the reason why it does not is known. */
import { setTimeout as sleep } from 'node:timers/promises'
import { isOtaError, OtaError } from '../../../core/base/errors.ts'
import { MINUTE } from '../../../core/base/units.ts'
import { callDaemon } from '../../../net/control/client.ts'
import { checkDht } from '../../../daemon/doctor/dht-check.ts'
import { printable } from '../../../daemon/status/failure-details.ts'
import type { NodeStatus } from '../../../daemon/status/node-status.ts'
import { queryStatus } from '../../../daemon/systemd/readiness.ts'
import { isActive, journalTail } from '../../../daemon/systemd/service-manager.ts'
import type { CommandContext } from '../../shared/program.ts'
import { controlSocket, resolveHome } from '../paths.ts'
import { formatDownloadProgress } from '../views/download-progress.ts'
import { formatWhy, type NodeWhy } from '../views/why.ts'
import { judgeStart, type StartState } from './judge-start.ts'

const pollMs = 500
/** How long a result waits for the first attempt to reach the DHT. */
const dhtMs = MINUTE / 3
const daemonStartMs = MINUTE
const withoutProgressMs = 5 * MINUTE

export interface StartedUnit {
  readonly unit: string
  /** Wall time before the start. */
  readonly sinceMs: number
}

/** Resolves when the daemon answers. Otherwise prints the unit's log and throws `APP_DOWN`. */
export async function waitForDaemon(
  context: CommandContext,
  { unit, sinceMs }: StartedUnit
): Promise<NodeStatus> {
  const untilMs = performance.now() + daemonStartMs
  for (;;) {
    const status = await queryStatus(resolveHome(context))
    if (status !== null) return status
    if (performance.now() > untilMs || !(await isActive(unit))) break
    await sleep(pollMs, undefined, { signal: context.signal })
  }
  const log = (await journalTail(unit, sinceMs)).map(printable)
  const lines = log.map((line) => `| ${line}`)
  context.out.result('journal', { lines: log }, lines)
  throw new OtaError('APP_DOWN', `the service ${unit} did not start`, {
    hint: `remove the cause and run setup again; for the whole log, see: journalctl -u ${unit}`
  })
}

/** Returns the last status and a message. Throws after printing what blocks the app. */
export async function waitForApp(
  context: CommandContext,
  started: StartedUnit
): Promise<{ readonly status: NodeStatus; readonly message: string }> {
  const { out, signal, timeoutMs } = context
  const beginMs = performance.now()
  let last = { progress: '', atMs: beginMs }
  let hasWarned = false
  for (; ; await sleep(pollMs, undefined, { signal })) {
    const status = await waitForDaemon(context, started)
    const dht = checkDht(status)
    if (dht?.state === 'warn' && !hasWarned) out.warn(`${dht.text}; ${dht.next}`)
    hasWarned ||= dht?.state === 'warn'
    const why = await queryWhy(context)
    if (why === null) continue
    const state = judgeStart(status, why)
    const nowMs = performance.now()
    const progress = `${state.phase} ${status.fetch?.bytes}`
    if (progress !== last.progress) last = { progress, atMs: nowMs }
    const isExpired = timeoutMs !== null && nowMs - beginMs >= timeoutMs
    if (!isExpired && nowMs - last.atMs < patienceMs(state, timeoutMs !== null)) {
      out.progress(state.phase, status.fetch ? formatDownloadProgress(status.fetch) : '')
      continue
    }
    const isDhtUnknown = status.reachesDht === null && nowMs - beginMs < dhtMs
    if (isDhtUnknown && !isExpired) continue
    if (state.code === null) return { status, message: state.message }
    const causes = { ...why, failures: status.failures ?? [] }
    const lines = why.release === null ? [] : formatWhy(causes, { long: false })
    out.result(
      'why',
      { lines },
      lines.map((line) => out.completeHints(line))
    )
    const hint = state.hint ?? 'see: ota-node why'
    throw new OtaError(state.code, state.message, {
      hint: `${hint}; the service ${started.unit} keeps running`
    })
  }
}

/** `--timeout` replaces the limits of states that may still end by themselves. */
function patienceMs({ finalAfterMs, code }: StartState, hasTimeout: boolean): number {
  if (hasTimeout && (finalAfterMs === null || code === 'NO_PEERS')) return Infinity
  return finalAfterMs ?? withoutProgressMs
}

/** Null if the daemon has just restarted. */
async function queryWhy(context: CommandContext): Promise<NodeWhy | null> {
  try {
    const request = { method: 'GET', path: '/why/' } as const
    return (await callDaemon(await controlSocket(context), request)) as NodeWhy
  } catch (error) {
    if (isOtaError(error, 'NO_PEERS')) return null
    throw error
  }
}

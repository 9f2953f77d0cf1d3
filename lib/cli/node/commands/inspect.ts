/** Read-only commands: `quarantine ls`, `versions`, `history` and `metrics`. */
import { join } from 'node:path'
import { OtaError, orNull } from '../../../core/base/errors.ts'
import { realDisk } from '../../../host/system/disk.ts'
import { readShadowReports } from '../../../host/deploy/shadow/report.ts'
import type { OutputValue } from '../../shared/output.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { escapeText, formatTable } from '../../../core/base/format-text.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import { formatFleet } from '../views/fleet-versions.ts'
import type { FleetView } from '../../../daemon/status/fleet-versions.ts'
import { readKills } from '../../../host/launcher/logs.ts'
import { readDataHistory } from '../../../host/deploy/state/data-history.ts'
import { parseHistory, withEntries, withKills } from '../views/history.ts'
import { resolveHome, askDaemon } from '../paths.ts'
import { formatMetrics } from '../views/metrics.ts'
import type { NodeStatus } from '../../../daemon/status/node-status.ts'
import { describeFailureReason } from '../../../core/cutover/failure-reasons.ts'

export async function quarantine(context: CommandContext): Promise<CommandResult> {
  const { quarantine: entries } = await askDaemon<NodeStatus>(context, '/status')
  const rows = entries.map(({ release, why, code, reason, retryMs }) => [
    context.out.options.long ? release : release.slice(0, 8),
    why,
    code,
    ...(reason === undefined ? [] : [describeFailureReason(reason)]),
    retryMs === null ? 'no automatic retry' : `retry at ${formatTime(retryMs)}`
  ])
  const lines = rows.length === 0 ? ['nothing is in quarantine'] : formatTable(rows)
  context.out.result('quarantine', entries, lines)
  return { data: { quarantine: entries } }
}

export async function versions(context: CommandContext): Promise<CommandResult> {
  const request = { method: 'POST', path: '/command/versions' } as const
  const view = await askDaemon<FleetView & OutputValue>(context, request)
  context.out.result('versions', view, formatFleet(view))
  return { data: {} }
}

export async function history(context: CommandContext): Promise<CommandResult> {
  const home = resolveHome(context)
  const bytes = await realDisk().read(join(home, 'journal'))
  if (bytes === null) {
    throw new OtaError('NOTHING_TO_DO', `there is no journal in ${home}`, {
      hint: 'specify the home of a node that has run: --home DIR'
    })
  }
  const { rows: steps, fault } = parseHistory(bytes, await readShadowReports(realDisk(), home))
  const rows = withEntries(
    withKills(steps, readKills(home)),
    (await readDataHistory(realDisk(), home)).map(({ atMs, release, what, text }) => ({
      atMs,
      release,
      what,
      text
    }))
  )
  const labelOf = await loadLabels(home)
  const labelled = rows.map((row) => ({ ...row, label: labelOf(row.release) }))
  const width = Math.max(0, ...labelled.map(({ label }) => escapeText(label).length))
  for (const row of labelled) {
    const id = context.out.options.long ? row.release : (row.release?.slice(0, 8) ?? null)
    const label = escapeText(row.label).padEnd(width)
    const subject = `${label}  ${(id ?? '').padEnd(8)}`
    const text = `${formatTime(row.atMs)}  ${subject}  ${escapeText(row.text)}`
    context.out.result('history', row, text)
  }
  const data = { lines: rows.length }
  if (fault === null) return { data }
  return { data, code: fault, message: 'the rest of the journal is unreadable' }
}

/** Returns a lookup from release id to label, which gives "" for unknown releases. */
async function loadLabels(home: string): Promise<(release: string | null) => string> {
  const { readHomeAuthority } = await import('../../../net/offline/read-trust-state.ts')
  const { fromZ32 } = await import('../../../core/trust/z32.ts')
  const { findStoredRelease } = await import('../../../core/trust/state/derive-state.ts')
  // The history is still useful without labels.
  const trustState = (await orNull(() => readHomeAuthority(realDisk(), home)))?.trustState ?? null
  return (release) => {
    if (release === null || trustState === null) return ''
    return findStoredRelease(trustState, fromZ32(release))?.body.label ?? ''
  }
}

export async function metrics(context: CommandContext): Promise<CommandResult> {
  const text = formatMetrics(await askDaemon<NodeStatus>(context, '/status'))
  context.out.result('metrics', { text }, text.trimEnd())
  return { data: {} }
}

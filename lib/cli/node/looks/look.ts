/** Read-only commands: `quarantine ls`, `versions`, `history` and `metrics`. */
import { join } from 'node:path'
import { isOtaError, OtaError } from '../../../base/errors.ts'
import { callDaemon } from '../../../control/client.ts'
import { realDisk } from '../../../host/disk.ts'
import { readShadowReports } from '../../../host/shadow/report.ts'
import type { Value } from '../../frame/output.ts'
import type { Context, Outcome } from '../../frame/program.ts'
import { escapeText, table } from '../../frame/text.ts'
import { formatTime } from '../../../host/date-time.ts'
import { fleetLines } from '../words/fleet.ts'
import type { FleetView } from '../fleet/versions.ts'
import { historyOf } from './history.ts'
import { controlSocket, homeOf } from '../home.ts'
import { metricsOf } from './metrics.ts'
import type { NodeStatus } from '../node-status.ts'
import { reasonText } from '../words/reasons.ts'

async function fetchStatus(context: Context): Promise<NodeStatus> {
  const view = await callDaemon(await controlSocket(context), { method: 'GET', path: '/status' })
  return view as NodeStatus
}

export async function quarantine(context: Context): Promise<Outcome> {
  const { quarantine: entries } = await fetchStatus(context)
  const rows = entries.map(({ release, why, code, reason, retryMs }) => [
    context.out.options.long ? release : release.slice(0, 8),
    why,
    code,
    ...(reason === undefined ? [] : [reasonText(reason)]),
    retryMs === null ? 'no automatic retry' : `retry at ${formatTime(retryMs)}`
  ])
  const lines = rows.length === 0 ? ['nothing is in quarantine'] : table(rows)
  context.out.result('quarantine', entries, lines)
  return { data: { quarantine: entries } }
}

export async function versions(context: Context): Promise<Outcome> {
  const request = { method: 'POST', path: '/command/versions' } as const
  const view = (await callDaemon(await controlSocket(context), request)) as FleetView
  context.out.result('versions', view as unknown as Value, fleetLines(view))
  return { data: {} }
}

export async function history(context: Context): Promise<Outcome> {
  const path = join(homeOf(context), 'journal')
  const bytes = await realDisk().read(path)
  if (bytes === null) {
    throw new OtaError('NOTHING_TO_DO', `there is no journal in ${homeOf(context)}`, {
      hint: 'specify the home of a node that has run: --home DIR'
    })
  }
  const { rows, fault } = historyOf(bytes, await readShadowReports(realDisk(), homeOf(context)))
  const labelOf = await loadLabels(homeOf(context))
  const labelled = rows.map((row) => ({ ...row, label: labelOf(row.release) }))
  const width = Math.max(0, ...labelled.map(({ label }) => escapeText(label).length))
  for (const row of labelled) {
    const id = context.out.options.long ? row.release : (row.release?.slice(0, 8) ?? null)
    const label = escapeText(row.label).padEnd(width)
    const subject = `${label}  ${(id ?? '').padEnd(8)}`
    const text = `${formatTime(row.atMs)}  ${subject}  ${escapeText(row.text)}`
    context.out.result('history', row, text)
  }
  if (fault === null) return { data: { lines: rows.length } }
  return {
    data: { lines: rows.length },
    code: fault,
    message: 'the rest of the journal is unreadable'
  }
}

/** Returns a lookup from release id to label, which gives "" for unknown releases. */
async function loadLabels(home: string): Promise<(release: string | null) => string> {
  const { readBelief } = await import('../offline/belief.ts')
  const { fromName } = await import('../../../trust/names.ts')
  const { releaseOf } = await import('../../../trust/belief/settle.ts')
  const believed = await readBelief(realDisk(), home).then(
    (authority) => authority?.believed ?? null,
    (error: unknown) => {
      // The history is still useful without labels.
      if (isOtaError(error)) return null
      throw error
    }
  )
  return (release) => {
    if (release === null || believed === null) return ''
    return releaseOf(believed, fromName(release))?.body.label ?? ''
  }
}

export async function metrics(context: Context): Promise<Outcome> {
  const text = metricsOf(await fetchStatus(context))
  context.out.result('metrics', { text }, text.trimEnd())
  return { data: {} }
}

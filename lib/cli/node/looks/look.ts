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

async function statusNow(context: Context): Promise<NodeStatus> {
  const view = await callDaemon(await controlSocket(context), { method: 'GET', path: '/status' })
  // The daemon of this build answers in the shapes of `node`.
  return view as NodeStatus
}

/** `ota-node quarantine ls`. */
export async function quarantine(context: Context): Promise<Outcome> {
  const { quarantine: entries } = await statusNow(context)
  const rows = entries.map(({ release, why, code, reason, retryMs }) => [
    context.out.options.long ? release : release.slice(0, 8),
    why,
    code,
    ...(reason === undefined ? [] : [reasonText(reason)]),
    retryMs === null ? 'not tried again by itself' : `again at ${formatTime(retryMs)}`
  ])
  const lines = rows.length === 0 ? ['nothing is in quarantine'] : table(rows)
  context.out.result('quarantine', entries, lines)
  return { data: { quarantine: entries } }
}

/** `ota-node versions`. */
export async function versions(context: Context): Promise<Outcome> {
  const order = { method: 'POST', path: '/command/versions' } as const
  // The daemon of this build answers in the shapes of `fleet`.
  const view = (await callDaemon(await controlSocket(context), order)) as FleetView
  context.out.result('versions', view as unknown as Value, fleetLines(view))
  return { data: {} }
}

/** `ota-node history`. */
export async function history(context: Context): Promise<Outcome> {
  const path = join(homeOf(context), 'journal')
  const bytes = await realDisk().read(path)
  if (bytes === null) {
    throw new OtaError('NOTHING_TO_DO', `there is no journal in ${homeOf(context)}`, {
      hint: 'name the home of a node that ran: --home DIR'
    })
  }
  const { rows, fault } = historyOf(bytes, await readShadowReports(realDisk(), homeOf(context)))
  const labelOf = await labels(homeOf(context))
  const named = rows.map((row) => ({ ...row, label: labelOf(row.release) }))
  const width = Math.max(0, ...named.map(({ label }) => escapeText(label).length))
  for (const row of named) {
    const who = context.out.options.long ? row.release : (row.release?.slice(0, 8) ?? null)
    const label = escapeText(row.label).padEnd(width)
    const about = `${label}  ${(who ?? '').padEnd(8)}`
    const text = `${formatTime(row.atMs)}  ${about}  ${escapeText(row.text)}`
    context.out.result('history', row, text)
  }
  if (fault === null) return { data: { lines: rows.length } }
  return {
    data: { lines: rows.length },
    code: fault,
    message: 'the journal cannot be read further than this'
  }
}

/** Labels of the releases that this home still knows; "" for others. */
async function labels(home: string): Promise<(release: string | null) => string> {
  const { readBelief } = await import('../offline/belief.ts')
  const { fromName } = await import('../../../trust/names.ts')
  const { releaseOf } = await import('../../../trust/belief/settle.ts')
  const believed = await readBelief(realDisk(), home).then(
    (authority) => authority?.believed ?? null,
    (error: unknown) => {
      // What happened is told all the same.
      if (isOtaError(error)) return null
      throw error
    }
  )
  return (release) => {
    if (release === null || believed === null) return ''
    return releaseOf(believed, fromName(release))?.body.label ?? ''
  }
}

/** `ota-node metrics`. */
export async function metrics(context: Context): Promise<Outcome> {
  const text = metricsOf(await statusNow(context))
  context.out.result('metrics', { text }, text.trimEnd())
  return { data: {} }
}

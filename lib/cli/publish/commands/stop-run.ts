import { OtaError } from '../../../core/base/errors.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { MINUTE } from '../../../core/base/units.ts'
import {
  describeNoRun,
  processNamePattern,
  releaseCommandName
} from '../../../core/records/ota-json/process-names.ts'
import { fromZ32 } from '../../../core/trust/z32.ts'
import type { NodeRow } from '../../../publisher/fleet/types.ts'
import { restartNode } from '../../../publisher/remote/remote-session.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { serviceNames } from '../output/nodes.ts'
import { withRemoteNodes } from '../remote-nodes.ts'

/** More than the longest `stop.timeout`. */
const patienceMs = 65 * MINUTE

const failures = {
  failed: ['TIMEOUT', ''],
  refused: ['NOT_ELIGIBLE', 'it refuses; '],
  silent: ['TIMEOUT', 'it does not answer, and may be offline'],
  late: ['TIMEOUT', 'the run has not ended yet']
} as const

/** `stop-run`: a node that fails does not keep the others from being asked. */
export async function stopRun(context: CommandContext): Promise<CommandResult> {
  const { out, signal, timeoutMs } = context
  const [process = '', ...args] = context.args
  if (!processNamePattern.test(process)) {
    throw new OtaError('USAGE', `"${escapeText(process)}" is not the name of a process`, {
      hint: 'for the names, see: ota-publish status'
    })
  }
  return await withRemoteNodes({ ...context, args }, 'stop-run', async ({ link, nodes: list }) => {
    const nodes = args.length > 0 ? list() : nodesToAsk(list(), process)
    const names = [...serviceNames(nodes).values()]
    if (context.dryRun)
      return out.conclude(
        'stop-run',
        { process, nodes: names },
        `would stop "${process}" on ${names.join(', ')}`
      )
    const stopped: string[] = []
    const errors: OtaError[] = []
    for (const [index, { key, channel }] of nodes.entries()) {
      const name = names[index] ?? ''
      out.progress('stopping', name)
      const options = {
        withinMs: timeoutMs ?? patienceMs,
        signal,
        query: { action: 'stop-run', process } as const
      }
      const { state, message } = await restartNode(link, fromZ32(key), options)
      if (state === 'restarted') {
        stopped.push(name)
        out.result(
          'stop-run',
          { node: key, name, channel, process },
          `${name}: ${escapeText(message)}`
        )
      } else if (state !== 'unneeded') {
        const [code, text] = failures[state]
        errors.push(new OtaError(code, `${name}: ${text}${escapeText(message)}`))
      }
    }
    for (const { message } of errors.slice(1)) out.warn(message)
    if (errors[0] !== undefined) throw errors[0]
    if (stopped.length > 0) return { data: { stopped } }
    throw new OtaError('NOTHING_TO_DO', describeNoRun(process), {
      hint: 'for the processes, see: ota-publish status'
    })
  })
}

/**
 * The nodes that report a run, or a run that was skipped for it. A run that has just begun is not
 * reported, so without any such node all are asked. Throws `USAGE` rather than span channels.
 */
export function nodesToAsk<Row extends Pick<NodeRow, 'channel' | 'processes' | 'faults'>>(
  online: readonly Row[],
  process: string
): readonly Row[] {
  const reporting = online.filter(
    ({ processes, faults }) =>
      (process === releaseCommandName && faults?.command !== undefined) ||
      processes?.entries.some(({ name, sinceMs }) => name === process && sinceMs !== null) ===
        true ||
      faults?.processes?.some(({ name, state }) => name === process && state === 'skipped') === true
  )
  const nodes = reporting.length > 0 ? reporting : online
  const channels = [...new Set(nodes.map(({ channel }) => escapeText(channel ?? 'unknown')))]
  if (channels.length === 1) return nodes
  throw new OtaError('USAGE', `"${process}" may run in several channels: ${channels.join(', ')}`, {
    hint: 'name a node, or add --channel'
  })
}

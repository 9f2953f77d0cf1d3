import type { Code } from '../../../core/base/error-codes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { escapeText, listFirst, pluralize } from '../../../core/base/format-text.ts'
import { MINUTE } from '../../../core/base/units.ts'
import { countServers } from '../../../core/problems/wording.ts'
import { fromZ32 } from '../../../core/trust/z32.ts'
import { restartNode, type RestartResult } from '../../../publisher/remote/remote-session.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { serviceNames } from '../output/nodes.ts'
import { withRemoteNodes } from '../remote-nodes.ts'

/** An upgrade that is under way finishes first. */
const patienceMs = 15 * MINUTE

const failures: Readonly<
  Record<Exclude<RestartResult['state'], 'restarted' | 'unneeded'>, readonly [Code, string]>
> = {
  failed: ['HEALTH_FAILED', ''],
  refused: ['NOT_ELIGIBLE', 'it refuses; '],
  silent: ['TIMEOUT', 'it does not answer, and may be offline'],
  late: ['TIMEOUT', 'it has not finished in time']
}

/** `restart`: hands each server over to a fresh process in turn, and stops at the first failure. */
export async function restart(context: CommandContext): Promise<CommandResult> {
  const { out, args, signal, timeoutMs } = context
  return await withRemoteNodes(context, 'restart', async ({ link, nodes: list }) => {
    const nodes = list().filter(({ release }) => args.length > 0 || release !== null)
    const names = [...serviceNames(nodes).values()]
    if (context.dryRun)
      return out.conclude(
        'restart',
        { nodes: nodes.map(({ name }) => escapeText(name)) },
        `would restart ${names.join(', ')}`
      )
    if (
      args.length === 0 &&
      !(await context.confirm(`restart the app on ${listFirst(names, 8)}, one at a time?`))
    )
      throw new OtaError('USAGE', 'nothing was restarted')
    const restarted: string[] = []
    for (const [index, { key, name: server, channel }] of nodes.entries()) {
      const name = names[index] ?? ''
      out.progress('restarting', name)
      const { state, message } = await restartNode(link, fromZ32(key), {
        withinMs: timeoutMs ?? patienceMs,
        signal
      })
      if (state === 'unneeded') {
        out.note(`${name} runs no program`)
        continue
      }
      if (state !== 'restarted') {
        const [code, text] = failures[state]
        const left = countServers(nodes.slice(index + 1))
        throw new OtaError(code, `${name}: ${text}${escapeText(message)}`, {
          hint: `${left > 0 ? `${pluralize(left, 'server')} left as they were; ` : ''}see: ota-publish logs ${key.slice(0, 8)}`,
          facts: { restarted: restarted.join(' ') }
        })
      }
      restarted.push(escapeText(server))
      const text = `${name}: ${escapeText(message) || 'a fresh process is serving'}`
      out.result('restart', { node: key, name: escapeText(server), channel }, text)
    }
    if (restarted.length > 0) return { data: { restarted } }
    throw new OtaError('NOTHING_TO_DO', 'no node runs a program, so nothing was restarted')
  })
}

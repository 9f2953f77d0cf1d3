/** Commands that call the daemon over its control socket. */
import type { CommandAnswer } from '../../../daemon/control/handlers.ts'
import type { OutputValue } from '../../shared/output.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import type { NodeStatus } from '../../../daemon/status/node-status.ts'
import type { NodeWhy } from '../views/why.ts'
import { askDaemon } from '../paths.ts'
import { MINUTE } from '../../../core/base/units.ts'

/** `ota-node status`: exits with the code of the most severe condition, and never with 0 after a `PROBLEM`. */
export async function status(context: CommandContext): Promise<CommandResult> {
  const view = await askDaemon<NodeStatus & OutputValue>(context, '/status')
  // Imported on demand, because the other commands of this file print only a message.
  const { describeAlarm } = await import('../views/alarms.ts')
  const { formatPlainStatus } = await import('../views/plain-status.ts')
  const { forOperator, withoutSignersAdvice } = await import('../views/operator-hints.ts')
  const { formatStatus } = await import('../views/status.ts')
  const format = context.out.options.long ? formatStatus : formatPlainStatus
  const advise = view.isPublic === true ? withoutSignersAdvice : String
  const lines = format(forOperator(view), Date.now()).map((line) => advise(line))
  context.out.result('status', view, context.out.completeHints(lines.join('\n')))
  const { worst, configMistake, problems = [] } = view
  if (worst !== null)
    return { data: view, code: worst, message: advise(describeAlarm(worst, view)) }
  if (problems.some(({ severity }) => severity === 'critical'))
    return {
      data: view,
      code: 'HEALTH_FAILED',
      message: 'users are probably affected: see PROBLEM'
    }
  if (configMistake?.isReloaded !== true) return { data: view }
  const message = `the new settings are not in force: ${escapeText(configMistake.text)}`
  return { data: view, code: 'RELOAD_FAILED', message }
}

/** `ota-node why`. */
export async function why(context: CommandContext): Promise<CommandResult> {
  const path = `/why/${encodeURIComponent(context.args[0] ?? '')}`
  const view = await askDaemon<NodeWhy & OutputValue>(context, path)
  // Imported on demand, because verifying the rollout position loads the crypto code.
  const { formatWhy } = await import('../views/why.ts')
  const { formatReleaseDetails } = await import('../views/release-details.ts')
  const { forOperator } = await import('../views/operator-hints.ts')
  const { commandLines } = await import('../../shared/command-rows.ts')
  const { hint, details } = view
  const isOwn = context.args.length === 0 && !context.out.options.json
  const { problems = [], outlook } = isOwn
    ? forOperator(await askDaemon<NodeStatus & OutputValue>(context, '/status'))
    : {}
  const commands = commandLines(
    {
      outlooks: outlook?.needsPerson === true ? [outlook] : [],
      problems: problems.filter(({ explainedBy }) => explainedBy === undefined)
    },
    ({ kind }) => kind === 'node-why'
  )
  const lines = [...formatWhy(view, context.out.options), ...(hint === undefined ? [] : [hint])]
  // Other commands send here the operator of an app that is down, to whom the node's turn says nothing.
  const isDown = view.state === 'waiting' && problems.some(({ kind }) => kind === 'no-app')
  const text = (isDown ? [...commands, ...lines] : [...lines, ...commands]).join('\n')
  // The release's notes and paths are not hints, and must not be completed.
  const about = details ? ['', ...formatReleaseDetails(details, context.out.options.long)] : []
  return context.out.conclude('why', view, [context.out.completeHints(text), ...about].join('\n'))
}

/** `ota-node restart`. An upgrade that is under way finishes first. */
export async function restart(context: CommandContext): Promise<CommandResult> {
  if (context.dryRun)
    return context.out.conclude('restart', { dryRun: true }, 'would restart the app')
  context.out.progress('handing over to a fresh process', '')
  const withinMs = context.timeoutMs ?? 15 * MINUTE
  const args = context.flags.has('force') ? { force: 'yes' } : {}
  const request = { method: 'POST', path: '/command/restart', args, withinMs } as const
  const response = await askDaemon<{ readonly message: string }>(context, request)
  return context.out.conclude('restart', response, escapeText(response.message))
}

/** `ota-node stop-run`. It waits for longer than any `stop.timeout`. */
export async function stopRun(context: CommandContext): Promise<CommandResult> {
  const [process = ''] = context.args
  if (context.dryRun)
    return context.out.conclude('stop-run', { dryRun: true }, `would stop "${escapeText(process)}"`)
  const withinMs = context.timeoutMs ?? 65 * MINUTE
  const request = {
    method: 'POST',
    path: '/command/stop-run',
    args: { process },
    withinMs
  } as const
  const response = await askDaemon<{ readonly message: string }>(context, request)
  return context.out.conclude('stop-run', response, escapeText(response.message))
}

/** Sends an operator command to the daemon and prints the response's message. */
export async function sendCommand(
  context: CommandContext,
  name: string,
  args: Readonly<Record<string, string>>
): Promise<CommandResult> {
  // These two wait for the other members of a cluster.
  const limit = name === 'rollback' || name === 'apply' ? { withinMs: MINUTE } : {}
  const request = {
    method: 'POST',
    path: `/command/${encodeURIComponent(name)}`,
    args,
    ...limit
  } as const
  const response = await askDaemon<CommandAnswer>(context, request)
  const { from } = response
  const { out } = context
  let failure: CommandResult | null = null
  if (name === 'rollback' && from !== undefined) {
    const { awaitRollback } = await import('./await-rollback.ts')
    failure = await awaitRollback(context, {
      ...response,
      from,
      acceptsLoss: 'accept-loss' in args
    })
  }
  return {
    ...out.conclude(name, response, out.completeHints(escapeText(response.message))),
    ...failure
  }
}

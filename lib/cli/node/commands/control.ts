/** Commands that call the daemon over its control socket. */
import { callDaemon } from '../../../net/control/client.ts'
import type { OutputValue } from '../../shared/output.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { describeAlarm } from '../views/alarms.ts'
import { controlSocket } from '../paths.ts'
import { formatPlainStatus } from '../views/plain-status.ts'
import { formatStatus } from '../views/status.ts'
import type { NodeStatus } from '../../../daemon/status/node-status.ts'
import type { NodeWhy } from '../views/why.ts'

/** `ota-node status`: exits with the code of the most severe condition. */
export async function status(context: CommandContext): Promise<CommandResult> {
  const view = await callDaemon(await controlSocket(context), { method: 'GET', path: '/status' })
  const nodeStatus = view as NodeStatus
  const format = context.out.options.long ? formatStatus : formatPlainStatus
  const lines = format(nodeStatus, Date.now())
  context.out.result('status', view as OutputValue, context.out.completeHints(lines.join('\n')))
  const { worst } = nodeStatus
  if (worst === null) return { data: view as OutputValue }
  return { data: view as OutputValue, code: worst, message: describeAlarm(worst) }
}

/** `ota-node why`. */
export async function why(context: CommandContext): Promise<CommandResult> {
  // Imported on demand, because verifying the rollout position loads the crypto code.
  const { formatWhy } = await import('../views/why.ts')
  const path = `/why/${encodeURIComponent(context.args[0] ?? '')}`
  const view = await callDaemon(await controlSocket(context), { method: 'GET', path })
  const { hint } = view as NodeWhy
  const lines = formatWhy(view as NodeWhy, context.out.options)
  const text = [...lines, ...(hint === undefined ? [] : [hint])].join('\n')
  context.out.result('why', view as OutputValue, context.out.completeHints(text))
  return { data: view as OutputValue }
}

/** Sends an operator command to the daemon and prints the response's message. */
export async function sendCommand(
  context: CommandContext,
  name: string,
  args: Readonly<Record<string, string>>
): Promise<CommandResult> {
  const request = { method: 'POST', path: `/command/${encodeURIComponent(name)}`, args } as const
  const response = await callDaemon(await controlSocket(context), request)
  const { message } = response as { readonly message: string }
  context.out.result(name, response as OutputValue, context.out.completeHints(escapeText(message)))
  return { data: response as OutputValue }
}

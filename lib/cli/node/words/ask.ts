/** Commands that call the daemon over its control socket. */
import { callDaemon } from '../../../control/client.ts'
import type { Value } from '../../frame/output.ts'
import type { Context, Outcome } from '../../frame/program.ts'
import { escapeText } from '../../frame/text.ts'
import { sentenceOf } from './alarms.ts'
import { controlSocket } from '../home.ts'
import { statusLines } from '../views.ts'
import type { NodeStatus } from '../node-status.ts'
import type { NodeWhy } from './why.ts'

/** `ota-node status`: exits with the code of the most severe condition. */
export async function status(context: Context): Promise<Outcome> {
  const view = await callDaemon(await controlSocket(context), { method: 'GET', path: '/status' })
  const nodeStatus = view as NodeStatus
  context.out.result('status', view as Value, statusLines(nodeStatus, Date.now()))
  const { worst } = nodeStatus
  if (worst === null) return { data: view as Value }
  return { data: view as Value, code: worst, message: sentenceOf(worst) }
}

/** `ota-node why`. */
export async function why(context: Context): Promise<Outcome> {
  // Imported on demand, because verifying the rollout position loads the crypto code.
  const { whyLines } = await import('./why.ts')
  const path = `/why/${encodeURIComponent(context.args[0] ?? '')}`
  const view = await callDaemon(await controlSocket(context), { method: 'GET', path })
  const { hint } = view as NodeWhy
  const lines = whyLines(view as NodeWhy, context.out.options)
  const hintLines = hint === undefined ? [] : [context.out.typed(hint)]
  context.out.result('why', view as Value, [...lines, ...hintLines])
  return { data: view as Value }
}

/** Sends an operator command to the daemon and prints the response's message. */
export async function say(
  context: Context,
  name: string,
  args: Readonly<Record<string, string>>
): Promise<Outcome> {
  const request = { method: 'POST', path: `/command/${encodeURIComponent(name)}`, args } as const
  const response = await callDaemon(await controlSocket(context), request)
  const { message } = response as { readonly message: string }
  context.out.result(name, response as Value, escapeText(message))
  return { data: response as Value }
}

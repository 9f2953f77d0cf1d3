import { callDaemon } from '../../../control/client.ts'
import type { Value } from '../../frame/output.ts'
import type { Context, Outcome } from '../../frame/program.ts'
import { escapeText } from '../../frame/text.ts'
import { sentenceOf } from './alarms.ts'
import { controlSocket } from '../home.ts'
import { statusLines } from '../views.ts'
import type { NodeStatus } from '../node-status.ts'
import type { NodeWhy } from './why.ts'

/** `ota-node status`: ends with the code of the worst state. */
export async function status(context: Context): Promise<Outcome> {
  const view = await callDaemon(await controlSocket(context), { method: 'GET', path: '/status' })
  // The daemon of this build answers in the shapes of `node`.
  const seen = view as NodeStatus
  context.out.result('status', view as Value, statusLines(seen, Date.now()))
  const { worst } = seen
  if (worst === null) return { data: view as Value }
  return { data: view as Value, code: worst, message: sentenceOf(worst) }
}

/** `ota-node why`. */
export async function why(context: Context): Promise<Outcome> {
  // It computes the place of the node again, which takes keys and hashes.
  const { whyLines } = await import('./why.ts')
  const path = `/why/${encodeURIComponent(context.args[0] ?? '')}`
  const view = await callDaemon(await controlSocket(context), { method: 'GET', path })
  const { hint } = view as NodeWhy
  const lines = whyLines(view as NodeWhy, context.out.options)
  const more = hint === undefined ? [] : [context.out.typed(hint)]
  context.out.result('why', view as Value, [...lines, ...more])
  return { data: view as Value }
}

/** Gives the daemon a word of its operator; the answer is one sentence beside its facts. */
export async function say(
  context: Context,
  name: string,
  args: Readonly<Record<string, string>>
): Promise<Outcome> {
  const order = { method: 'POST', path: `/command/${encodeURIComponent(name)}`, args } as const
  const answer = await callDaemon(await controlSocket(context), order)
  const { message } = answer as { readonly message: string }
  context.out.result(name, answer as Value, escapeText(message))
  return { data: answer as Value }
}

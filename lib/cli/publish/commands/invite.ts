import { currentTrust } from '../../../publish/drafts/control.ts'
import { makeInvite, parseLabel, writeInvite } from '../../../publish/drafts/invite.ts'
import { wipeKey } from '../../../publish/keys/key-store.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { pluralize } from '../../../base/format-text.ts'
import { selectRoleKey, openRoleKey } from '../signing-helpers.ts'
import { requireAuthority } from '../../../publish/trust-store.ts'
import { createPublisherContext, wroteMessage } from '../io.ts'

/** `invite`: writes an invite signed by one enrol key. The file is a secret. */
export async function invite(context: CommandContext): Promise<CommandResult> {
  const { flags, out } = context
  const publisher = createPublisherContext(context)
  const { trustState } = await requireAuthority(publisher)
  const slots = flags.count('slots', 1, 65_535) ?? 1
  const weight = flags.count('weight', 1, 65_535) ?? 1
  const labels = flags.list('label').map(parseLabel)
  const untilMs = flags.duration('until')
  const nowMs = publisher.clock.wallMs()
  const path = flags.text('output') ?? `${currentTrust(trustState).body.name}.invite`
  if (context.dryRun) return { data: { slots, invite: path } }
  const notAfterMs = untilMs === null ? 0 : nowMs + untilMs
  const mayVote = flags.has('vote')
  const options = { slots, labels, notAfterMs, nowMs, mayVote, weight }
  const keyInfo = await selectRoleKey(context, publisher, currentTrust(trustState).body, 'enrol')
  const key = await openRoleKey(context, publisher, keyInfo)
  try {
    const file = await makeInvite(publisher, trustState, { key, options })
    await writeInvite(publisher, path, file)
  } finally {
    wipeKey(key)
  }
  const rights = mayVote ? ', each with a vote' : ''
  const weightText = weight === 1 ? '' : `, each of weight ${weight}`
  const summary = `${pluralize(slots, 'slot')}${weightText}${rights}`
  const text = `${wroteMessage(context, path)}  ${summary}; anyone with this file can join`
  out.result('invite', { slots, invite: path }, text)
  return { data: { slots, invite: path } }
}

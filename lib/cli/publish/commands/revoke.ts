import { currentTrust } from '../../../publisher/drafts/control.ts'
import { draftRevoke, type RevokeTarget } from '../../../publisher/drafts/revoke.ts'
import type { Draft } from '../../../publisher/drafts/request.ts'
import { signDraft } from '../../../publisher/sign.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { nodeLabel } from '../../../publisher/fleet/find-node.ts'
import { selectRoleKey, confirmSigning, readSeedCount } from '../signing-helpers.ts'
import { requireAuthority } from '../../../publisher/trust-store.ts'
import { createPublisherContext } from '../io.ts'
import { withEnrolKey } from '../enrol-key.ts'
import { commitDraft } from '../commit-draft.ts'
import { resolveRevokeTargets } from '../revoke-targets.ts'
import { isOtaError } from '../../../core/base/errors.ts'
import { writeKeyRecord } from '../../../publisher/private/key-record.ts'
import { warnOfExposure, warnOfRecordSize } from '../../../publisher/private/record-warnings.ts'
import { listedInvites } from '../../../core/trust/private/current-group.ts'
import { equal } from '../../../core/base/bytes.ts'
import { isPrivateNetwork } from '../../../publisher/private/usable-record.ts'
import { storedInService } from '../../../publisher/stored-evidence.ts'

/** `revoke`: revokes nodes, invites or single slots immediately, with one enrol key. */
export async function revoke(context: CommandContext): Promise<CommandResult> {
  const { out, flags } = context
  const publisher = createPublisherContext(context)
  const authority = await requireAuthority(publisher)
  const wait = readSeedCount(context, 1)
  const { targets, nodes } = await resolveRevokeTargets(context, publisher, authority)
  const { trustState } = authority
  const trust = currentTrust(trustState).body
  // A second enrol key may repeat a revocation, so that it outlasts the first.
  const chosen = flags.has('key') ? await selectRoleKey(context, publisher, trust, 'enrol') : null
  const nowMs = publisher.clock.wallMs()
  const inService = await storedInService(publisher, trustState)
  // A single-machine invite ends with its slot, and then takes no room in the key record.
  const single = listedInvites(trustState).filter(({ slots }) => slots === 1)
  const ended = targets.map((item) =>
    single.some(({ invite }) => equal(invite, item.invite)) ? { ...item, slots: [] } : item
  )
  const drafts = ended.map((item) =>
    draftRevoke(trustState, { ...item, inService }, nowMs, chosen?.key)
  )
  const keyInfo = chosen ?? (await selectRoleKey(context, publisher, trust, 'enrol'))
  const { label } = keyInfo
  const names = targets.map((item) => formatTarget(context, item)).join(', ')
  for (const node of nodes) out.note(`node ${nodeLabel(node)}`)
  warnOfRecordSize(context, trustState, ended)
  const data = targets.map(({ invite, slots }) => ({ invite, slots: [...slots] }))
  if (context.dryRun) return { data: { revoked: data, dryRun: true } }
  const name = escapeText(trust.name)
  await confirmSigning(context, `revoke ${names} of ${name} and end the membership of those nodes?`)
  const signed: { draft: Draft; entry: Awaited<ReturnType<typeof signDraft>> }[] = []
  await withEnrolKey(
    context,
    { publisher, trustState },
    keyInfo,
    async ({ key, formerReaders }) => {
      for (const draft of drafts) {
        signed.push({ draft, entry: await signDraft(publisher, draft, { key, trust }) })
      }
      if (!isPrivateNetwork(trustState)) return
      // The revocation stands even so, and no release can be encrypted for the old key.
      await writeKeyRecord(publisher, authority, key, { revoked: ended, formerReaders }).catch(
        (error: unknown) => {
          if (!isOtaError(error)) throw error
          out.warn(`${error.message}; releases are refused until "ota-publish rekey" succeeds`)
        }
      )
    }
  )
  for (const { draft, entry } of signed) {
    // Already confirmed, so skip the countdown.
    await commitDraft({ ...context, yes: true }, publisher, {
      draft,
      entries: [entry],
      requestName: 'the revoke',
      wait,
      carryover: { dropped: [], answers: [] }
    })
  }
  const revokes = signed.map(({ draft }) => draft.id)
  out.result('revoke', { revoked: data, revokes, key: label }, `revoked ${names}`)
  if (nodes.length > 0) out.note('if the invite file was exposed too, revoke the whole invite')
  warnOfExposure(context, (await requireAuthority(publisher)).trustState)
  return { data: { revoked: data, revokes, key: label } }
}

function formatTarget({ out }: CommandContext, { invite, slots }: RevokeTarget): string {
  if (slots.length === 0) return `invite ${out.id(invite)}`
  return `slot ${slots.join(', ')} of invite ${out.id(invite)}`
}

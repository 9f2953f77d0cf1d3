/**
 * `ota-publish revoke`: ends the membership of nodes, by revoking an invite or some of its slots (one per
 * node). One enrol key, which may issue invites, signs. In a private network the command also writes a new
 * key record, so that the revoked nodes cannot decrypt later releases.
 */

import { equal } from '../../../core/base/bytes.ts'
import { attempt, isOtaError } from '../../../core/base/errors.ts'
import { escapeText, listFirst } from '../../../core/base/format-text.ts'
import { encodeStatement, type Entry } from '../../../core/records/authority/statement.ts'
import { listedInvites } from '../../../core/trust/private/current-group.ts'
import { revokedSlotsOf } from '../../../core/trust/revocations.ts'
import { countSigners, hasQuorum } from '../../../core/trust/state/quorum.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import { currentTrust } from '../../../publisher/drafts/control.ts'
import { listIssuedInvites } from '../../../publisher/drafts/invite.ts'
import { draftMergedRevokes } from '../../../publisher/drafts/merge-revokes.ts'
import type { Draft } from '../../../publisher/drafts/request.ts'
import {
  draftRevoke,
  singleRevokesMax,
  type RevokeTarget
} from '../../../publisher/drafts/revoke.ts'
import { signDraft } from '../../../publisher/drafts/sign.ts'
import { loadStoredEvidence, storedInService } from '../../../publisher/home/stored-evidence.ts'
import type { SigningKey } from '../../../publisher/keys/key-store.ts'
import { nodeLabel } from '../../../publisher/members/find-node.ts'
import { readKnownNodes } from '../../../publisher/members/known-nodes.ts'
import { revokeWarnings } from '../../../publisher/members/majority-warnings.ts'
import { readSeederRecord } from '../../../publisher/network/seeder-record.ts'
import { writeKeyRecord, type KeyChange } from '../../../publisher/private/key-record.ts'
import { isPrivateNetwork } from '../../../publisher/private/usable-record.ts'
import { warnOfExposure, warnOfRecordSize } from '../../../publisher/private/record-warnings.ts'
import { requireAuthority, type PublisherHome } from '../../../publisher/trust-store.ts'
import { draftConfirmations } from '../../../publisher/variables/draft-confirmation.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { commitDraft } from '../commit-draft.ts'
import { withEnrolKey, type EnrolKey } from '../enrol-key.ts'
import { openHome, syncOpenHome, type SyncedHome } from '../home.ts'
import { findDeparted, resolveRevokeTargets, resolveWholeInvite } from '../revoke-targets.ts'
import { confirmSigning, readSeedCount, selectRoleKey } from '../signing-helpers.ts'
import { warnOfExposedVariables } from '../variables/review.ts'

/**
 * Signs the results of the servers' trials of changed variables, so that they outlast the revoked servers. If
 * this key cannot sign releases alone, it does nothing, and the remaining servers repeat the results.
 */
async function confirmVerdicts(
  { publisher, authority }: PublisherHome,
  key: SigningKey
): Promise<void> {
  const { trustState } = authority
  const trust = currentTrust(trustState).body
  if (!hasQuorum(countSigners(trust, 'release', { signers: [key.key] }))) return
  const { trials } = await loadStoredEvidence(publisher, authority)
  for (const draft of draftConfirmations({ trustState, trials, nowMs: publisher.clock.wallMs() })) {
    const entries = [await signDraft(publisher, draft, { key, trust })]
    await authority.intake(encodeStatement({ ...draft.statement, entries }), 'commit')
  }
}

export async function revoke(context: CommandContext): Promise<CommandResult> {
  const home = await syncMembers(context, await openHome(context))
  const { publisher, authority } = home
  const path = context.flags.text('move-to')
  if (path === null) return await revokeTargets(context, home, null)
  const from = await resolveWholeInvite(context, home)
  const { moveServers } = await import('../move-servers.ts')
  const trust = currentTrust(authority.trustState).body
  const keyInfo = await selectRoleKey(context, publisher, trust, 'enrol')
  return await withEnrolKey(context, home, keyInfo, async (key) => {
    const file = await moveServers(context, { ...home, ...key, from, path })
    if (file === null) return { data: { revoked: [{ invite: from, slots: [] }], dryRun: true } }
    return await revokeTargets(context, await syncMembers(context, home), { ...key, added: [file] })
  })
}

/** Asking the fleet updates the known nodes. `--alone` does so only beside a running seeder. */
async function syncMembers(context: CommandContext, home: PublisherHome): Promise<SyncedHome> {
  return await syncOpenHome(context, home, {
    subject: 'members',
    isOnline: !context.dryRun,
    ignoresAlone: (await readSeederRecord(home.publisher)) !== null,
    needsFleet: true,
    syncsDeparted: true
  })
}

/** `opened` is the enrol key, if the caller has it already, with invites to add to the key record. */
async function revokeTargets(
  context: CommandContext,
  home: SyncedHome,
  opened: (EnrolKey & KeyChange) | null
): Promise<CommandResult> {
  const { out, flags } = context
  const { publisher, authority } = home
  const wait = readSeedCount(context, 1)
  const find = flags.has('departed') ? findDeparted : resolveRevokeTargets
  const { targets, nodes } = await find(context, home)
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
  const planned = ended.map((item) =>
    draftRevoke(trustState, { ...item, inService }, nowMs, chosen?.key)
  )
  const keyInfo = chosen ?? (await selectRoleKey(context, publisher, trust, 'enrol'))
  const { label } = keyInfo
  const merged = draftMergedRevokes(trustState, keyInfo.key, { nowMs, inService, planned })
  const drafts =
    merged.length > 0 && planned.length > singleRevokesMax ? merged : [...planned, ...merged]
  const names = listFirst(
    targets.map((item) => formatTarget(context, item)),
    64
  )
  for (const node of nodes) out.note(`node ${nodeLabel(node)}`)
  warnOfRecordSize(context, trustState, ended)
  for (const text of revokeWarnings(await readKnownNodes(publisher), trustState, ended))
    out.warnOnStderr(text)
  const data = targets.map(({ invite, slots }) => ({ invite, slots: [...slots] }))
  if (context.dryRun)
    return { data: { revoked: data, dryRun: true }, message: `would revoke ${names}` }
  const name = escapeText(trust.name)
  await confirmSigning(context, `revoke ${names} of ${name} and end the membership of those nodes?`)
  const signed: { draft: Draft; entry: Entry }[] = []
  const signAll = async ({ key, ...rest }: EnrolKey & KeyChange): Promise<void> => {
    for (const draft of drafts) {
      signed.push({ draft, entry: await signDraft(publisher, draft, { key, trust }) })
    }
    if (!isPrivateNetwork(trustState)) return
    await confirmVerdicts(home, key)
    const change = { ...rest, revoked: ended }
    const written = await attempt(() => writeKeyRecord(publisher, authority, key, change))
    // The revocation stands even so, and no release can be encrypted for the old key.
    if (isOtaError(written))
      out.warn(`${written.message}; releases are refused until "ota-publish rekey" succeeds`)
  }
  await (opened === null ? withEnrolKey(context, home, keyInfo, signAll) : signAll(opened))
  await commitRevokes(context, home, signed, wait)
  const revokes = signed.map(({ draft }) => draft.id)
  out.result('revoke', { revoked: data, revokes, key: label }, `revoked ${names}`)
  warnOfExposedVariables(
    out,
    trustState,
    targets.map(({ invite }) => invite)
  )
  if (nodes.length > 0) out.note('if the invite file was exposed too, revoke the whole invite')
  const after = (await requireAuthority(publisher)).trustState
  warnOfExposure(context, after)
  await warnOfSpentInvites(context, publisher, after, targets)
  return { data: { revoked: data, revokes, key: label } }
}

/** One more sync serves for all of them. */
async function commitRevokes(
  context: CommandContext,
  { publisher, sync }: SyncedHome,
  signed: readonly { readonly draft: Draft; readonly entry: Entry }[],
  wait: 'alone' | number
): Promise<void> {
  for (const [index, { draft, entry }] of signed.entries()) {
    const isSynced = index > 0 || sync !== 'synced' || wait === 'alone'
    const commit = { draft, entries: [entry], requestName: 'the revoke', wait, isSynced }
    // Already confirmed, so skip the countdown.
    await commitDraft({ ...context, yes: true }, publisher, commit)
  }
}

/** A revoked slot is never free again. */
async function warnOfSpentInvites(
  { out }: CommandContext,
  publisher: PublisherContext,
  trustState: TrustState,
  targets: readonly RevokeTarget[]
): Promise<void> {
  const issued = await listIssuedInvites(publisher, trustState.network)
  for (const { invite } of targets.filter(({ slots }) => slots.length > 0)) {
    const total = issued.find((one) => equal(one.invite, invite))?.slots ?? Infinity
    const revoked = revokedSlotsOf(trustState, invite)?.length ?? 0
    if (total === 1 || revoked < 0.75 * total) continue
    out.warn(
      `${revoked} of the ${total} slots of invite ${out.id(invite)} are revoked; for new nodes, run: ota-publish invite --slots 65535`
    )
  }
}

function formatTarget({ out }: CommandContext, { invite, slots }: RevokeTarget): string {
  if (slots.length === 0) return `invite ${out.id(invite)}`
  return `slot ${slots.join(', ')} of invite ${out.id(invite)}`
}

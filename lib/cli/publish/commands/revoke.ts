import { equal, toHex, type Bytes } from '../../../base/bytes.ts'
import { OtaError } from '../../../base/errors.ts'
import type { PublisherContext } from '../../../publish/context.ts'
import { currentTrust } from '../../../publish/drafts/control.ts'
import { listIssuedInvites, readInvite } from '../../../publish/drafts/invite.ts'
import { draftRevoke, type RevokeTarget } from '../../../publish/drafts/revoke.ts'
import { wipeKey } from '../../../publish/keys/key-store.ts'
import type { Draft } from '../../../publish/drafts/request.ts'
import { signDraft } from '../../../publish/sign.ts'
import type { TrustState } from '../../../trust/state/trust-state.ts'
import { fromZ32 } from '../../../trust/z32.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { escapeText } from '../../../base/format-text.ts'
import { findByIdPrefix } from '../../../trust/find-by-id-prefix.ts'
import { selectRoleKey, confirmSigning, openRoleKey, readSeedCount } from '../signing-helpers.ts'
import { requireAuthority } from '../../../publish/trust-store.ts'
import { createPublisherContext } from '../io.ts'
import { commitDraft } from '../commit-draft.ts'

/** `revoke`: revokes invites or single slots immediately, with one enrol key. */
export async function revoke(context: CommandContext): Promise<CommandResult> {
  const { out, args } = context
  const publisher = createPublisherContext(context)
  const { trustState } = await requireAuthority(publisher)
  const trust = currentTrust(trustState).body
  const wait = readSeedCount(context, 1)
  const targets = await parseTargets(publisher, trustState, args)
  const nowMs = publisher.clock.wallMs()
  const drafts = targets.map((item) => draftRevoke(trustState, item, nowMs))
  const keyInfo = await selectRoleKey(context, publisher, trust, 'enrol')
  const { label } = keyInfo
  const names = targets.map((item) => formatTarget(context, item)).join(', ')
  const data = targets.map(({ invite, slots }) => ({ invite, slots: [...slots] }))
  if (context.dryRun) return { data: { revoked: data, dryRun: true } }
  const name = escapeText(trust.name)
  await confirmSigning(context, `revoke ${names} of ${name} and end the membership of those nodes?`)
  const key = await openRoleKey(context, publisher, keyInfo)
  const signed: { draft: Draft; entry: Awaited<ReturnType<typeof signDraft>> }[] = []
  try {
    for (const draft of drafts) {
      signed.push({ draft, entry: await signDraft(publisher, draft, { key, trust }) })
    }
  } finally {
    wipeKey(key)
  }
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
  return { data: { revoked: data, revokes, key: label } }
}

/** Groups the arguments by invite. A whole invite overrides its slots. */
async function parseTargets(
  publisher: PublisherContext,
  trustState: TrustState,
  args: readonly string[]
): Promise<readonly RevokeTarget[]> {
  const found = new Map<string, { invite: Bytes; slots: Set<number>; whole: boolean }>()
  for (const arg of args) {
    const { name, slot } = await splitTarget(publisher, arg)
    const { invite, slots } = await resolveInvite(publisher, trustState, name)
    if (slot !== null && slots !== null && slot >= slots) {
      throw new OtaError('USAGE', `slot ${slot} is outside the invite, which has ${slots}`, {
        hint: `slots are 0 to ${slots - 1}`
      })
    }
    const target = found.get(toHex(invite)) ?? { invite, slots: new Set<number>(), whole: false }
    if (slot === null) target.whole = true
    else target.slots.add(slot)
    found.set(toHex(invite), target)
  }
  return [...found.values()].map(({ invite, slots, whole }) => ({
    invite,
    slots: whole ? [] : [...slots].toSorted((a, b) => a - b)
  }))
}

/** Parses `INVITE` or `INVITE:SLOT`. An existing file name is never split. */
async function splitTarget(
  publisher: PublisherContext,
  arg: string
): Promise<{ readonly name: string; readonly slot: number | null }> {
  const match = /^(.+):(\d{1,5})$/.exec(arg)
  if (match === null || (await publisher.disk.stat(arg)) !== null) return { name: arg, slot: null }
  const slot = Number(match[2])
  if (slot > 65_535) throw new OtaError('USAGE', `invalid slot ${slot}`)
  return { name: match[1] ?? '', slot }
}

/** Resolves an invite file, a full key, or the key prefix of a locally issued invite. */
async function resolveInvite(
  publisher: PublisherContext,
  trustState: TrustState,
  name: string
): Promise<{ readonly invite: Bytes; readonly slots: number | null }> {
  if ((await publisher.disk.stat(name)) !== null || /[./\\]/.test(name)) {
    const invite = await readInvite(publisher.disk, name)
    if (equal(invite.network, trustState.network)) return invite
    throw new OtaError('WRONG_NETWORK', `${name} is an invite for another network`)
  }
  const issued = (await listIssuedInvites(publisher)).filter((item) =>
    equal(item.network, trustState.network)
  )
  if (/^[a-z0-9]{52}$/.test(name) && !issued.some(({ invite }) => equal(invite, fromZ32(name)))) {
    return { invite: fromZ32(name), slots: null }
  }
  const key = findByIdPrefix(
    name,
    issued.map(({ invite }) => invite),
    'locally issued invite'
  )
  const stored = issued.find(({ invite }) => equal(invite, key))
  return { invite: key, slots: stored?.slots ?? null }
}

function formatTarget({ out }: CommandContext, { invite, slots }: RevokeTarget): string {
  if (slots.length === 0) return `invite ${out.id(invite)}`
  return `slot ${slots.join(', ')} of invite ${out.id(invite)}`
}

import type { Bytes } from '../../../base/bytes.ts'
import { OtaError } from '../../../base/errors.ts'
import { DAY } from '../../../base/units.ts'
import type { Authority } from '../../../authority/authority.ts'
import { ROLE, type RoleName } from '../../../records/authority/roles.ts'
import type { Trust } from '../../../records/authority/trust.ts'
import type { Evidence } from '../../../records/evidence/types.ts'
import { readEvidenceJournal } from '../../../publish/evidence/journal.ts'
import {
  compareBuild,
  checkAttestIntent,
  type BuildComparison
} from '../../../publish/evidence/attest.ts'
import { checkBrakeTime, parseReason, checkBrakeLimits } from '../../../publish/evidence/brake.ts'
import { signAttest, signBrake } from '../../../publish/evidence/sign.ts'
import type { PublisherContext } from '../../../publish/context.ts'
import { currentTrust } from '../../../publish/drafts/control.ts'
import { wipeKey, type SigningKey } from '../../../publish/keys/key-store.ts'
import type { KnownRelease } from '../../../trust/state/known-statement.ts'
import { evidenceId } from '../../../trust/ids.ts'
import { toShortZ32 } from '../../../trust/z32.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { pluralize, escapeText } from '../../../base/format-text.ts'
import { formatDuration } from '../../../base/quantities.ts'
import { selectRoleKey, confirmSigning, openRoleKey } from '../signing-helpers.ts'
import { requireAuthority } from '../../../publish/trust-store.ts'
import { createPublisherContext, resolveTree } from '../io.ts'
import { withPeer } from '../../../publish/network/with-peer.ts'
import { findAdmittedRelease } from '../find-release.ts'
import { readNetworkOptions } from '../network-options.ts'
import { ownsFeed } from '../../../publish/network/local-feeds.ts'
import { publishOrThrow, waitForPeers } from '../../../publish/network/broadcast.ts'
import { thisPlatform } from '../../../publish/platform.ts'

const REACH_MAX = 8
/** How long peers are asked for longer copies of an own feed before it is appended to. */
const SETTLE_MS = 2_000

/** `brake`: one key stops a rollout where it is, at once and for a day at most. */
export async function brake(context: CommandContext): Promise<CommandResult> {
  const { out, flags } = context
  const publisher = createPublisherContext(context)
  const authority = await requireAuthority(publisher)
  const release = await findAdmittedRelease(context, publisher, authority, context.args[0] ?? '')
  const { trustState } = authority
  const trust = currentTrust(trustState).body
  const request = { ...parseReason(flags.required('reason')), forMs: flags.duration('for') ?? DAY }
  checkBrakeTime(request.forMs)
  const how = reachOf(context)
  const actor = await selectRoleKey(context, publisher, trust, 'brake')
  const { label } = actor
  const { network } = trustState
  const nowMs = publisher.clock.wallMs()
  checkBrakeLimits(await readEvidenceJournal(publisher, label), { network, release, nowMs })
  const need = needOf(trust, 'brake')
  const forText = formatDuration(request.forMs)
  const data = {
    release: release.id,
    key: label,
    reason: request.reason,
    note: request.note,
    forMs: request.forMs,
    need
  }
  if (context.dryRun) return { data: { ...data, dryRun: true } }
  const what = `release ${out.id(release.id)} of ${escapeText(trust.name)}`
  await confirmSigning(context, `you brake ${what} for ${forText}, on every node. go on?`)
  const key = await openRoleKey(context, publisher, actor)
  const published = await signAndPublish(context, publisher, authority, {
    key,
    how,
    feeds: false,
    sign: async () =>
      await signBrake(
        publisher,
        trustState,
        { release, wish: request },
        { key, nowMs: publisher.clock.wallMs() }
      )
  })
  const { id, peers } = published
  const alone = need === 1 ? '' : `; it acts once ${need} brake keys say so`
  const text = `brake ${out.id(id)} by ${label}: ${what} stands still for ${forText}${alone}`
  out.result('brake', { ...data, brake: id, peers }, [text, deliveryMessage(peers)])
  return { data: { ...data, brake: id, peers } }
}

/** `attest`: publishes the digest a builder obtained for a release. */
export async function attest(context: CommandContext): Promise<CommandResult> {
  const { out, flags } = context
  const publisher = createPublisherContext(context)
  const authority = await requireAuthority(publisher)
  const release = await findAdmittedRelease(context, publisher, authority, context.args[0] ?? '')
  const { trustState } = authority
  const trust = currentTrust(trustState).body
  refuseBoth(context)
  const dispute = flags.has('dispute')
  const how = reachOf(context)
  const actor = await selectRoleKey(context, publisher, trust, 'build')
  const { label } = actor
  const organisation = organisationOf(trust, label)
  const { compared, name } = await compareLocalBuild(context, publisher, { authority, release })
  checkAttestIntent(compared, { folder: name, dispute })
  const { artifact, treeDigest } = compared
  const data = {
    release: release.id,
    key: label,
    organisation,
    platform: artifact.platform,
    treeDigest,
    released: artifact.treeDigest,
    equal: compared.isEqual,
    recipe: compared.recipe ?? null
  }
  if (context.dryRun) return { data: { ...data, dryRun: true } }
  const what = `release ${out.id(release.id)} of ${escapeText(trust.name)}`
  if (dispute) await confirmSigning(context, `you dispute ${what}: no node installs it. go on?`)
  const key = await openRoleKey(context, publisher, actor)
  const published = await signAndPublish(context, publisher, authority, {
    key,
    how,
    feeds: await ownsFeed(publisher, trustState),
    sign: async () =>
      await signAttest(
        publisher,
        trustState.network,
        { release, compared },
        {
          key,
          nowMs: publisher.clock.wallMs()
        }
      )
  })
  const { id, peers, appended } = published
  const words = compared.isEqual ? 'attests' : 'DISPUTES'
  const who = `${escapeText(organisation)} (${label})`
  const tree = `for ${artifact.platform}: tree ${out.id(treeDigest)}`
  const text = `${who} ${words} ${what} ${tree}`
  const fed = appended === 0 ? [] : [`appended to ${pluralize(appended, 'feed')}`]
  out.result('attest', { ...data, attest: id, peers, feeds: appended }, [
    text,
    ...fed,
    deliveryMessage(peers)
  ])
  return { data: { ...data, attest: id, peers, feeds: appended } }
}

function refuseBoth({ flags }: CommandContext): void {
  const build = flags.has('recipe') ? flags.text('build') : flags.required('build')
  if (build === null || !flags.has('recipe')) return
  throw new OtaError('USAGE', '--build and --recipe exclude each other', {
    hint: '--recipe builds the source of the release itself'
  })
}

/** Compares the release with `--build`, or with a fresh build of its source. */
async function compareLocalBuild(
  context: CommandContext,
  publisher: PublisherContext,
  request: { readonly authority: Authority; readonly release: KnownRelease }
): Promise<{ readonly compared: BuildComparison; readonly name: string }> {
  const { out, flags } = context
  const { authority, release } = request
  const { source } = release.body
  const build = { platform: flags.text('platform'), here: thisPlatform() }
  if (!flags.has('recipe')) {
    const name = flags.required('build')
    const folder = await resolveTree(context, publisher, name)
    out.progress('packing', folder)
    const exclude = flags.list('exclude')
    return { compared: await compareBuild(publisher, release, { ...build, folder, exclude }), name }
  }
  const { withRecipe } = await import('./pack-source.ts')
  const compared = await withRecipe(context, publisher, { authority, source }, async (folder) => {
    return await compareBuild(publisher, release, { ...build, folder })
  })
  const recipe = source?.recipeHash
  return {
    compared: recipe === undefined ? compared : { ...compared, recipe },
    name: `commit ${source?.commit ?? ''}`
  }
}

interface PublishRequest {
  readonly key: Pick<SigningKey, 'drawSecret'>
  readonly how: Reach
  /** Whether an own feed carries it too. */
  readonly feeds: boolean
  readonly sign: () => Promise<Evidence>
}

/** Goes online, signs, wipes the key, and stays until peers have it. */
export async function signAndPublish(
  context: CommandContext,
  publisher: PublisherContext,
  authority: Authority,
  { key, how, feeds, sign }: PublishRequest
): Promise<{ readonly id: Bytes; readonly peers: number; readonly appended: number }> {
  try {
    const network = how.alone ? null : await readNetworkOptions(context, publisher)
    return await withPeer(context, { desk: publisher, authority, network, feeds }, async (peer) => {
      const evidence = await sign()
      wipeKey(key)
      const id = evidenceId(evidence)
      const what = `${evidence.body.tag} ${toShortZ32(id)}`
      const sinceSteadyMs = publisher.clock.steadyMs()
      await publishOrThrow(peer, what, evidence)
      const appended = feeds ? await peer.append(evidence.wire, how.alone ? 0 : SETTLE_MS) : 0
      const since = { what, reach: how.reach, sinceSteadyMs }
      const peers = await waitForPeers(context, publisher, peer, since)
      return { id, peers, appended }
    })
  } finally {
    wipeKey(key)
  }
}

interface Reach {
  readonly alone: boolean
  readonly reach: number
}

export function reachOf({ flags }: CommandContext): Reach {
  const reach = flags.count('reach', 1, REACH_MAX)
  const alone = flags.has('alone')
  if (alone && reach !== null) throw new OtaError('USAGE', '--alone and --reach exclude each other')
  return { alone, reach: reach ?? 1 }
}

export function deliveryMessage(peers: number): string {
  return peers === 0
    ? 'kept here, no peer has it: keep `ota-publish seed` running until nodes do'
    : `${pluralize(peers, 'peer')} with it`
}

function needOf(trust: Trust, role: RoleName): number {
  return trust.roles.find((one) => one.role === ROLE[role])?.threshold ?? 1
}

function organisationOf(trust: Trust, label: string): string {
  const members = trust.roles.find(({ role }) => role === ROLE.build)?.members ?? []
  return members.find((member) => member.label === label)?.organisation ?? label
}

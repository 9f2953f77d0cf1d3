import { equal, toHex, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { DAY } from '../../../core/base/units.ts'
import { ROLE } from '../../../core/records/authority/roles.ts'
import type { Evidence } from '../../../core/records/evidence/types.ts'
import { readEvidenceJournal } from '../../../publisher/evidence/journal.ts'
import {
  compareBuild,
  checkAttestIntent,
  type BuildComparison
} from '../../../publisher/evidence/attest.ts'
import {
  checkBrakeTime,
  parseReason,
  checkBrakeLimits,
  type BrakeRequest
} from '../../../publisher/evidence/brake.ts'
import { signAttest, signBrake } from '../../../publisher/evidence/sign.ts'
import { currentTrust } from '../../../publisher/drafts/control.ts'
import { wipeKey, type SigningKey } from '../../../publisher/keys/key-store.ts'
import type { KnownRelease } from '../../../core/trust/state/known-statement.ts'
import { evidenceId } from '../../../core/trust/ids.ts'
import { toShortZ32 } from '../../../core/trust/z32.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { pluralize, escapeText } from '../../../core/base/format-text.ts'
import { formatDuration } from '../../../core/base/quantities.ts'
import { selectRoleKey, confirmSigning, openRoleKey } from '../signing-helpers.ts'
import { withPeer } from '../../../publisher/network/peer-session.ts'
import { findAdmittedRelease } from '../synced-view.ts'
import { ownsFeed } from '../../../publisher/network/local-feeds.ts'
import { publishOrThrow, waitForPeers } from '../../../publisher/network/broadcast.ts'
import { thisPlatform } from '../../../publisher/pack/platform.ts'
import type { PublisherHome } from '../../../publisher/trust-store.ts'
import { onlineUnlessAlone } from '../network-options.ts'
import { openHome } from '../home.ts'
import type { Pool } from '../../../core/evidence/pool.ts'
import type { Trust } from '../../../core/records/authority/trust.ts'
import { roleMembers } from '../../../core/trust/state/quorum.ts'

const REACH_MAX = 8
/** How long to wait for a longer copy of a local feed from peers before appending to it. */
const SETTLE_MS = 2_000

/** `brake`: holds a rollout immediately with a single key, for at most a day. */
export async function brake(context: CommandContext): Promise<CommandResult> {
  const { out, flags } = context
  const home = await openHome(context)
  const { publisher, authority } = home
  const request = { ...parseReason(flags.required('reason')), forMs: flags.duration('for') ?? DAY }
  checkBrakeTime(request.forMs)
  const delivery = readDeliveryOptions(context)
  const { release, pool } = await findAdmittedRelease(context, home)
  const trust = currentTrust(authority.trustState).body
  const keyInfo = await selectRoleKey(context, publisher, trust, 'brake')
  const order = { release, request, pool, delivery }
  await checkBrake(home, keyInfo, order)
  const subject = `release ${out.id(release.id)} of ${escapeText(trust.name)}`
  const action = `brake ${subject} for ${formatDuration(request.forMs)} on every node`
  if (context.dryRun)
    return {
      data: { ...brakeData(trust, keyInfo, order), dryRun: true },
      message: `would ${action}`
    }
  await confirmSigning(context, `${action}?`)
  const key = await openRoleKey(context, publisher, keyInfo)
  try {
    return await publishBrake(context, home, key, order)
  } finally {
    wipeKey(key)
  }
}

export interface BrakeOrder {
  readonly release: KnownRelease
  readonly request: BrakeRequest
  /** The evidence from the command's sync. */
  readonly pool: Pool
  readonly delivery: DeliveryOptions
}

/** Throws and returns as `checkBrakeLimits` does, without opening the key. */
export async function checkBrake(
  { publisher, authority: { trustState } }: PublisherHome,
  { label }: Pick<SigningKey, 'label'>,
  { release, pool }: BrakeOrder
): Promise<number> {
  return checkBrakeLimits(await readEvidenceJournal(publisher, label), {
    trustState,
    hasHaltVerdict: (hex) => pool.hasHaltVerdict(hex),
    release,
    nowMs: publisher.clock.wallMs()
  })
}

/** Signs and delivers a brake. The result is `THRESHOLD_NOT_MET` while it needs further keys. */
export async function publishBrake(
  context: CommandContext,
  home: PublisherHome,
  key: SigningKey,
  order: BrakeOrder
): Promise<CommandResult> {
  const { out } = context
  const { publisher, authority } = home
  const { release, request, pool, delivery } = order
  const trust = currentTrust(authority.trustState).body
  await checkBrake(home, key, order)
  const brakeOf = { release, request, hasHaltVerdict: (hex: string) => pool.hasHaltVerdict(hex) }
  const { id, peers } = await signAndPublish(context, home, {
    delivery,
    feeds: false,
    sign: (nowMs) => signBrake(publisher, authority.trustState, brakeOf, { key, nowMs })
  })
  const data = { ...brakeData(trust, key, order), brake: id, peers }
  const { live } = pool.brakes(toHex(release.id), publisher.clock.wallMs())
  const have = 1 + live.filter((other) => !equal(other.key, key.key)).length
  const subject = `release ${out.id(release.id)} of ${escapeText(trust.name)}`
  const forText = formatDuration(request.forMs)
  const state =
    have < data.need
      ? `is not blocked until ${data.need} brake keys have signed; this one counts for ${forText}`
      : `is blocked for ${forText}`
  out.result('brake', data, [
    `brake ${out.id(id)} by ${key.label}: ${subject} ${state}`,
    deliveryMessage(peers)
  ])
  if (have >= data.need) return { data }
  return {
    data,
    code: 'THRESHOLD_NOT_MET',
    message: `the brake has ${have} of ${data.need} signatures, so the rollout goes on`,
    hint: `have another holder of a brake key run: ota-publish brake ${out.id(release.id)} --reason TEXT`,
    forOthers: ['brake']
  }
}

function brakeData(
  trust: Trust,
  { label }: Pick<SigningKey, 'label'>,
  { release, request }: BrakeOrder
) {
  const need = trust.roles.find(({ role }) => role === ROLE.brake)?.threshold ?? 1
  return { release: release.id, key: label, ...request, need }
}

/** `attest`: publishes the digest a builder obtained for a release. */
export async function attest(context: CommandContext): Promise<CommandResult> {
  const { out, flags } = context
  const home = await openHome(context)
  const { publisher, authority } = home
  checkBuildFlags(context)
  const dispute = flags.has('dispute')
  const delivery = readDeliveryOptions(context)
  const { release } = await findAdmittedRelease(context, home)
  const { trustState } = authority
  const trust = currentTrust(trustState).body
  const keyInfo = await selectRoleKey(context, publisher, trust, 'build')
  const { label } = keyInfo
  const member = roleMembers(trust, 'build').find((one) => one.label === label)
  const organisation = member?.organisation ?? label
  const { compared, name } = await compareLocalBuild(context, home, release)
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
  const subject = `release ${out.id(release.id)} of ${escapeText(trust.name)}`
  if (context.dryRun) {
    const message = `would ${compared.isEqual ? 'attest' : 'dispute'} ${subject} for ${artifact.platform}`
    return { data: { ...data, dryRun: true }, message }
  }
  if (dispute) await confirmSigning(context, `dispute ${subject} and block its installation?`)
  const key = await openRoleKey(context, publisher, keyInfo)
  const { id, peers, appended } = await signAndPublish(context, home, {
    key,
    delivery,
    feeds: await ownsFeed(publisher, trustState),
    sign: (nowMs) =>
      signAttest(publisher, trustState.network, { release, compared }, { key, nowMs })
  })
  const verb = compared.isEqual ? 'attests' : 'DISPUTES'
  const builder = `${escapeText(organisation)} (${label})`
  const tree = `for ${artifact.platform}: tree ${out.id(treeDigest)}`
  const text = `${builder} ${verb} ${subject} ${tree}`
  const lines = [text, deliveryMessage(peers)]
  return out.conclude('attest', { ...data, attest: id, peers, feeds: appended }, lines)
}

function checkBuildFlags({ flags }: CommandContext): void {
  const build = flags.has('recipe') ? flags.text('build') : flags.required('build')
  if (build === null || !flags.has('recipe')) return
  throw new OtaError('USAGE', '--build and --recipe are mutually exclusive', {
    hint: '--recipe builds the source of the release itself'
  })
}

/** Compares the release with `--build`, or with a fresh build of its source. */
async function compareLocalBuild(
  context: CommandContext,
  home: PublisherHome,
  release: KnownRelease
): Promise<{ readonly compared: BuildComparison; readonly name: string }> {
  const { out, flags } = context
  const { publisher } = home
  const { source } = release.body
  const build = { platform: flags.text('platform'), localPlatform: thisPlatform() }
  if (!flags.has('recipe')) {
    const name = flags.required('build')
    const { resolveTrees } = await import('../input-trees.ts')
    const trees = await resolveTrees(context, publisher, { input: name, platform: build.platform })
    const released = trees.filter((tree) =>
      release.body.artifacts.some((one) => one.platform === tree.platform)
    )
    const { folder, platform } =
      released.find((tree) => tree.platform === build.localPlatform) ?? released[0] ?? trees[0]
    out.progress('packing', folder)
    const exclude = flags.list('exclude')
    const compared = await compareBuild(publisher, release, { ...build, folder, platform, exclude })
    return { compared, name }
  }
  const { withRecipe } = await import('./pack-source.ts')
  const compared = await withRecipe(context, home, source, (folder) =>
    compareBuild(publisher, release, { ...build, folder })
  )
  const recipe = source?.recipeHash
  return {
    compared: recipe === undefined ? compared : { ...compared, recipe },
    name: `commit ${source?.commit ?? ''}`
  }
}

interface PublishRequest {
  /** It is wiped as soon as it has signed. */
  readonly key?: Pick<SigningKey, 'drawSecret'>
  readonly delivery: DeliveryOptions
  /** Whether to also append the evidence to the local feeds. */
  readonly feeds: boolean
  readonly sign: (nowMs: number) => Promise<Evidence>
}

/** Connects, signs, then waits until peers have the evidence. */
export async function signAndPublish(
  context: CommandContext,
  home: PublisherHome,
  { key, delivery, feeds, sign }: PublishRequest
): Promise<{ readonly id: Bytes; readonly peers: number; readonly appended: number }> {
  const { publisher } = home
  try {
    return await withPeer(
      context,
      { ...(await onlineUnlessAlone(context, home)), feeds },
      async (peer) => {
        const evidence = await sign(publisher.clock.wallMs())
        if (key) wipeKey(key)
        const id = evidenceId(evidence)
        const subject = `${evidence.body.tag} ${toShortZ32(id)}`
        const sinceSteadyMs = publisher.clock.steadyMs()
        await publishOrThrow(peer, subject, evidence)
        const appended = feeds
          ? await peer.append(evidence.wire, delivery.alone ? 0 : SETTLE_MS)
          : 0
        const since = { what: subject, reach: delivery.reach, sinceSteadyMs }
        const peers = await waitForPeers(context, publisher, peer, since)
        return { id, peers, appended }
      }
    )
  } finally {
    if (key) wipeKey(key)
  }
}

interface DeliveryOptions {
  readonly alone: boolean
  readonly reach: number
}

export function readDeliveryOptions({ flags }: CommandContext): DeliveryOptions {
  const reach = flags.count('reach', 1, REACH_MAX)
  const alone = flags.has('alone')
  if (alone && reach !== null)
    throw new OtaError('USAGE', '--alone and --reach are mutually exclusive')
  return { alone, reach: reach ?? 1 }
}

export function deliveryMessage(peers: number): string {
  return peers === 0
    ? 'stored locally, no peer has it: keep `ota-publish seed` running until nodes do'
    : `delivered to ${pluralize(peers, 'peer')}`
}

import { unreachable } from '../../../core/base/assert.ts'
import { OtaError } from '../../../core/base/errors.ts'
import type { PoolView } from '../../../core/evidence/pool-view.ts'
import type { Artifact, Release } from '../../../core/records/authority/release.ts'
import type { Trust } from '../../../core/records/authority/trust.ts'
import type { NodeRow } from '../../../publisher/fleet/types.ts'
import { missingCopyWarnings } from '../../../publisher/review/missing-copies.ts'
import { hasIndependentOperators } from '../../../core/trust/state/quorum.ts'
import { unsupportedNodesWarning } from '../../../publisher/members/reported-version.ts'
import { oldestSupported } from '../../../core/base/package-version.ts'
import { isAtLeast } from '../../../core/base/parse.ts'
import type { OlderNodesCheck } from '../../../publisher/fleet/node-versions.ts'
import { draftName, type Draft } from '../../../publisher/drafts/request.ts'
import {
  listHooks,
  reviewRelease,
  type ArtifactReview,
  type FollowerReview,
  type GroupReview,
  type OwnBuild,
  type ReleaseReview
} from '../../../publisher/review/review.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { pluralize, escapeText } from '../../../core/base/format-text.ts'
import { thisPlatform } from '../../../publisher/pack/platform.ts'
import type { SuspectedSecret } from '../../../publisher/pack/secrets.ts'
import { toHex, type Bytes } from '../../../core/base/bytes.ts'
import {
  type Control,
  retirementOf,
  retirementTag,
  acceptedOutput,
  acceptsGuesses,
  acceptsErrorOutput
} from '../../../core/records/authority/control.ts'
import { repeatTag } from '../../../core/records/authority/trust-extensions.ts'
import type { Revoke } from '../../../core/records/authority/revoke.ts'
import { findStoredRelease } from '../../../core/trust/state/derive-state.ts'
import { formatDuration, formatShare } from '../../../core/base/quantities.ts'
import {
  revokedClaimsOf,
  revokedClaimsTag
} from '../../../core/records/authority/revoked-claims.ts'
import { forcedChange } from '../../../core/records/authority/variables.ts'
import { inServiceTag } from '../../../core/records/authority/release-extensions.ts'
import type { FileLine } from '../../../core/artifact/diff.ts'
import type { OutputValue, Output } from '../../shared/output.ts'
import type { CommandContext } from '../../shared/program.ts'
import { createPublisherContext } from '../io.ts'
import { warnOfSecrets, downloadData } from '../output/pack.ts'
import { draftAge, extLines, issuedLines, trustChanges, trustEffects, trustLines } from './trust.ts'
import { recipeData, sourceData } from './source.ts'
import type { LoadedDraft } from '../../../publisher/operations/sign.ts'
import { firstStageOf, isImmediate } from '../../../core/records/authority/pace-extension.ts'
import { policyTags } from '../../../core/records/authority/statement-body.ts'
import { entriesOf, isMerged, mergedRevokeTags } from '../../../core/trust/merged-revokes.ts'
import { networkRules, planRules, trustRules } from '../../../core/evidence/modes.ts'
import type { FollowerCount } from '../../../publisher/members/known-followers.ts'
import {
  abortWithoutRollback,
  floorEffect,
  oneWayWarnings,
  type KnownFleet
} from '../../../publisher/review/one-way.ts'

export interface ReviewResult {
  readonly data: { readonly [key: string]: OutputValue | undefined }
  /** Summary for the confirmation prompt. */
  readonly sentence: string
  /** For a release: the artifacts that were not compared with the signer's own build. */
  readonly unbuilt?: readonly Artifact[]
}

export interface ReviewInput extends LoadedDraft {
  /** Absent if the nodes were not asked. */
  readonly hasOlderNodes?: OlderNodesCheck
  /** The channel's followers, if peers were asked. Otherwise those that the home remembers count. */
  readonly followers?: FollowerCount | null
  /** The nodes' reports, if they were asked. */
  readonly statuses?: KnownFleet['statuses']
  /** Absent if the nodes were not asked. */
  readonly nodes?: readonly NodeRow[]
  /** Set if `nodes` does not show which of them answer. */
  readonly countNodes?: () => Promise<readonly NodeRow[]>
  /** The fleet's evidence, if peers have supplied it. */
  readonly pool?: PoolView
}

interface RenderedReview extends ReviewResult {
  readonly lines: readonly string[]
  readonly secrets?: readonly SuspectedSecret[]
}

/**
 * Prints the contents of `draft`, decoded only from the bytes to be signed, and the changes it
 * makes. Throws `BUILD_MISMATCH` if a `--build` tree differs, and `UNSUPPORTED` for content this
 * version cannot display.
 */
export async function showReview(
  context: CommandContext,
  input: ReviewInput,
  ownBuilds?: readonly OwnBuild[]
): Promise<ReviewResult> {
  const { out } = context
  const { draft, trust } = input
  const builds = ownBuilds ?? (await readBuilds(context, draft))
  if (builds.length > 0 && draft.body.tag !== 'release') {
    throw new OtaError('USAGE', `--build applies only to a release, not to ${draftName(draft)}`)
  }
  const { lines, secrets = [], ...result } = await render(context, input, builds)
  const unknown =
    trust === null ? ['trust unknown here: cannot determine the eligible signers'] : []
  out.result('review', result.data, [...lines, ...(isFirstTrust(draft) ? [] : unknown)])
  if (trust !== null && !input.trustState?.trust && !isFirstTrust(draft)) {
    const subject = `trust ${trust.version}, which was signed here`
    out.note(`checked against ${subject}: this machine cannot tell whether it is current`)
  }
  warnOfSecrets(out, secrets)
  const unsupported = unsupportedNodesWarning(input.statuses ?? [])
  if (unsupported !== null) out.warn(unsupported)
  if (draft.body.tag === 'release')
    for (const text of missingCopyWarnings(input.nodes ?? [], draft.body.release.channel))
      out.warn(text)
  if (draft.body.tag === 'trust' && input.trustState !== null) {
    const { warnOfEnrolChanges } = await import('../../../publisher/operations/enrol-warnings.ts')
    warnOfEnrolChanges(context, input.trustState, draft.body.trust)
  }
  return result
}

/** The first trust lists its own signers. */
function isFirstTrust({ body }: Draft): boolean {
  return body.tag === 'trust' && body.trust.version === 1
}

async function render(
  context: CommandContext,
  input: ReviewInput,
  builds: readonly OwnBuild[]
): Promise<RenderedReview> {
  const { draft, trustState, trust } = input
  const { out } = context
  const { body } = draft
  const name = escapeText((body.tag === 'trust' ? body.trust : trust)?.name ?? 'an unknown network')
  const ageLines = (head: Release['head']): string[] =>
    draftAge(head, input.publisher.clock.wallMs()).map((line) => `  ${line}`)
  const dated = (head: Release['head']): string[] => [...issuedLines(out, head), ...ageLines(head)]
  switch (body.tag) {
    case 'release':
      return await showRelease(context, input, { release: body.release, name, builds })
    case 'trust':
      return await showTrust(context, input, body.trust, trustState?.trust?.body ?? trust)
    case 'control':
      return {
        data: { control: draft.id, ...controlData(body.control) },
        lines: [...controlLines(out, body.control, input), ...dated(body.control.head)],
        sentence: `${controlName(out, body.control)} of ${name}`
      }
    case 'revoke': {
      const { invite, slots } = body.revoke
      return {
        data: { revoke: draft.id, invite, slots },
        lines: [...revokeLines(out, body.revoke), ...dated(body.revoke.head)],
        sentence: `revoke of invite ${out.id(invite)} of ${name}`
      }
    }
    case 'era': {
      const { action, name: era, seq, source, at } = body.era
      return {
        data: { statement: draft.id, era, action, seq, source, at },
        lines: [...(await import('./era.ts')).eraLines(body.era), ...dated(body.era.head)],
        sentence: `${action} of era "${escapeText(era)}" of ${name}`
      }
    }
    case 'variables': {
      const { data, lines } = (await import('../variables/review.ts')).describeChange(
        out,
        body.variables,
        trustState
      )
      return {
        data: { ...data, change: draft.id },
        lines: [
          ...lines,
          ...ageLines(body.variables.head),
          ...extLines(body.variables.ext, forcedChange.tag)
        ],
        sentence: `change ${data.seq} of the variables of ${data.channel} in ${name}`
      }
    }
    default:
      return unreachable(body)
  }
}

/** Empty if the nodes were not asked. */
async function describeBrokenMembers(
  { publisher, trustState, pool, nodes }: ReviewInput,
  release: Release
): Promise<readonly string[]> {
  if (!trustState || !pool || !nodes) return []
  const { brokenMemberLines } = await import('../../../publisher/review/broken-members.ts')
  const nowMs = publisher.clock.wallMs()
  return brokenMemberLines({ trustState, pool, nowMs, nodes }, release)
}

async function describeGroups(
  { nodes: known = [], countNodes, pool, trust, trustState }: ReviewInput,
  { release, artifacts }: ReleaseReview,
  hasMembers: boolean
): Promise<GroupReview> {
  const otaJsons = artifacts.flatMap(({ otaJson }) => otaJson ?? [])
  const hasLimit =
    otaJsons.some(({ handover }) => handover.maxUnavailable !== undefined) ||
    known.some(({ group }) => group !== undefined)
  const nodes = hasLimit && countNodes ? await countNodes() : known
  const { reviewGroups } = await import('../../../publisher/review/group-review.ts')
  const fleet = trustState && pool ? { network: trustState.network, nodes, pool } : null
  const isIndependent = hasIndependentOperators(trust)
  return reviewGroups({ release, otaJsons, hasMembers, isIndependent, fleet })
}

async function showRelease(
  { out, dryRun }: CommandContext,
  input: ReviewInput,
  shown: { readonly release: Release; readonly name: string; readonly builds: readonly OwnBuild[] }
): Promise<RenderedReview> {
  const { publisher, draft, trustState, trust, pool } = input
  const { hasOlderNodes } = input
  const { release, name, builds } = shown
  const known = { trustState, trust, pool, builds, nodes: input.nodes }
  const options = { ...known, localPlatform: thisPlatform(), remember: !dryRun }
  const review = await reviewRelease(publisher, release, options)
  const files = release.artifacts.reduce((sum, { entries }) => sum + entries, 0)
  const subject = `release ${out.id(draft.id)} of ${name}, ${pluralize(files, 'file')}`
  // A signer who lacks the trust can tell an open network by the plan.
  const network =
    trust === null
      ? networkRules({ isOpen: planRules(release.policy).blocksForSigners })
      : trustRules(trust)
  const { reviewKnownFollowers } = await import('../../../publisher/review/follower-review.ts')
  const isFirst = review.previous === null && review.last === null && release.seq === 1
  const followers = await reviewKnownFollowers(input, release, {
    isFirst,
    builds: review.artifacts
  })
  const { releaseLines } = await import('./release.ts')
  const withFleet = {
    ...review,
    areNodesNewEnough: !mayLeaveNodes(review, hasOlderNodes),
    network,
    followers,
    groups: await describeGroups(input, review, network.knowsMembers)
  }
  return {
    data: { ...releaseData(draft, review), ...followerData(followers) },
    lines: [
      ...releaseLines(out, draft, withFleet, publisher.clock.wallMs()),
      ...oneWayWarnings(input, release).map((text) => `! ${text}`),
      ...(await describeBrokenMembers(input, release))
    ],
    unbuilt: review.artifacts.filter((one) => one.ownBuild === null).map((one) => one.artifact),
    secrets: review.artifacts.flatMap(({ secrets }) => secrets ?? []),
    sentence: `${subject}, for everyone on "${release.channel}"`
  }
}

function followerData({ total, durationMs }: FollowerReview) {
  return durationMs === null ? {} : { followers: { total, durationMs } }
}

/** An unknown fleet gets the warning once: with the release that raises the required version. */
function mayLeaveNodes({ release, last }: ReleaseReview, hasOlderNodes?: OlderNodesCheck): boolean {
  const { daemon } = release.policy.targeting.requires
  if (daemon === '') return false
  // No node is left behind by the first release, unless a supported version cannot run it.
  const before = last?.body.policy.targeting.requires.daemon ?? oldestSupported
  return hasOlderNodes?.(daemon) ?? !isAtLeast(before, daemon)
}

async function showTrust(
  { out }: CommandContext,
  { draft }: ReviewInput,
  next: Trust,
  before: Trust | null
): Promise<RenderedReview> {
  // Imported on demand: most reviews are of releases.
  const { diffRoleMembers } = await import('../../../publisher/drafts/trust-rotation.ts')
  const memberDiff = before && diffRoleMembers(before, next)
  const { version, epoch, expiresMs } = next
  const changes =
    before === null
      ? ['no earlier trust available for comparison']
      : [`against trust ${before.version}:`, ...trustChanges(out, before, next)]
  const compared = version === 1 ? null : before
  return {
    data: { trust: draft.id, version, epoch, expiresMs, ...memberDiff },
    lines: [
      ...trustLines(out, next, compared === null || out.options.long),
      ...(version === 1 ? [] : changes),
      ...trustEffects(out, compared, next)
    ],
    sentence: `${draftName(draft)} of ${escapeText(next.name)}`
  }
}

/**
 * Parses each `--build TREE` or `--build PLATFORM=TREE`. `--platform` applies to the first form. An
 * image counts for each of its platforms that the release has.
 */
async function readBuilds(context: CommandContext, { body }: Draft): Promise<readonly OwnBuild[]> {
  const { flags } = context
  const platform = flags.text('platform')
  const buildArgs = flags.list('build')
  if (platform !== null && buildArgs.length === 0) {
    throw new OtaError('USAGE', '--platform requires --build')
  }
  const exclude = flags.list('exclude')
  if (exclude.length > 0 && buildArgs.length === 0) {
    throw new OtaError('USAGE', '--exclude applies to --build; to change the release, pack again')
  }
  const publisher = createPublisherContext(context)
  const released = body.tag === 'release' ? body.release.artifacts.map((one) => one.platform) : []
  const builds: OwnBuild[] = []
  for (const arg of buildArgs) {
    const match = /^([a-z0-9]+-[a-z0-9]+)=(.+)$/.exec(arg)
    const name = match?.[2] ?? arg
    // Imported on demand: most reviews read no tree.
    const { resolveTrees } = await import('../input-trees.ts')
    const trees = await resolveTrees(context, publisher, {
      input: name,
      platform: match?.[1] ?? platform
    })
    const used = trees.filter((tree) => released.includes(tree.platform ?? ''))
    for (const tree of used.length > 0 ? used : trees) {
      builds.push({ folder: tree.folder, name, platform: tree.platform, exclude })
    }
  }
  return builds
}

const EFFECTS: Readonly<Record<Control['action'], string>> = {
  pause: 'no node starts it and no stage advances until a quorum resumes it',
  abort: 'the rollout ends and nodes roll back, by default within ten minutes',
  resume: 'the rollout continues; blocks are lifted permanently',
  widen:
    'waiting is skipped and a rise in resource use is accepted; the first node must still pass, and a halt still stops it'
}

const widenAllEffect =
  'every node upgrades now, half at a time, without stages or a shadow run; a halt still stops it'

function controlData(control: Control) {
  const { action, release, reason, resume, stage, lifts, exclude, head } = control
  const retires = retirementOf(control)?.channel
  const data = { action, release, reason, resume, stage, lifts, exclude, trust: head.trustId }
  return retires === undefined ? data : { ...data, retires }
}

function controlName(out: Output, control: Control): string {
  const retired = retirementOf(control)
  if (retired !== null) return `retirement of channel ${retired.channel}`
  return `${control.action} of release ${out.id(control.release)}`
}

/** Formats a control statement for review. */
function controlLines(out: Output, control: Control, input: ReviewInput): string[] {
  const { trustState } = input
  const { action, reason, exclude, lifts, floor } = control
  const retired = retirementOf(control)
  if (retired !== null) {
    return [
      `retirement of channel ${retired.channel}, up to epoch ${retired.epoch} seq ${retired.seq}`,
      '  its nodes keep their app, new ones install nothing, and its releases are deleted',
      ...(reason === '' ? [] : [`  reason "${escapeText(reason)}"`]),
      ...extLines(control.ext, retirementTag)
    ]
  }
  const isForAll = action === 'widen' && isImmediate(control)
  const aborted =
    action === 'abort' && trustState ? findStoredRelease(trustState, control.release) : null
  const effect = (aborted && abortWithoutRollback(input, aborted, floor)) ?? EFFECTS[action]
  const lines = [
    `${action} of ${releaseText(out, control.release, trustState)}`,
    `  ${isForAll ? widenAllEffect : effect}`
  ]
  if (out.options.long || action === 'resume')
    lines.push(
      `  resume number ${control.resume}, ${action === 'resume' ? 'a new one' : 'the one in force'}`
    )
  if (floor.tag === 'self') lines.push('  floor: no node goes below the release it names')
  if (floor.tag === 'release')
    lines.push(`  floor: no node goes below ${releaseText(out, floor.id, trustState)}`)
  if (floor.tag !== 'none') lines.push(`  ${floorEffect}`)
  if (action === 'widen') lines.push(...widenLines(control, trustState))
  if (acceptsErrorOutput(control))
    lines.push('  accepts the rise in its error output, and idle workers')
  if (acceptsGuesses(control))
    lines.push('  accepts idle workers, and lines that only mention failures')
  for (const id of lifts) lines.push(`  lifts ${liftedText(out, id, trustState)}`)
  if (action === 'resume' && lifts.length === 0)
    lines.push('  lifts nothing: continues after a halt')
  if (exclude.length > 0) {
    const keys = exclude.map((key) => out.id(key)).join(' ')
    lines.push(`  ${pluralize(exclude.length, 'reporting key')} excluded: ${keys}`)
  }
  if (reason !== '') lines.push(`  reason "${escapeText(reason)}"`)
  return [
    ...lines,
    ...extLines(control.ext, acceptedOutput.tag, ...(isForAll ? [policyTags.immediate] : []))
  ]
}

/** Formats an invite revocation for review. */
function revokeLines(out: Output, { invite, slots, ext }: Revoke): string[] {
  const scope = slots.length === 0 ? 'all slots' : `slots ${slots.join(' ')}`
  return [
    `revoke of invite ${out.id(invite)}: ${scope}`,
    '  its nodes count as absent, but can still download statements and releases',
    ...revokedClaimsOf({ ext }).map(
      ({ node, slot }) => `  also ends the claim of node ${out.id(node)} to slot ${slot}`
    ),
    ...(isMerged({ ext })
      ? [
          `  also repeats ${pluralize(entriesOf({ invite, slots, ext }).length, 'revocation')}, which cannot be shown`
        ]
      : []),
    ...extLines(ext, inServiceTag, revokedClaimsTag, repeatTag, ...mergedRevokeTags)
  ]
}

/** For example, `release cque4cxk "1.2.0" on stable`; only the id if unknown. */
function releaseText(out: Output, id: Bytes, trustState: TrustState | null): string {
  const known = trustState === null ? null : findStoredRelease(trustState, id)
  if (known === null) return `release ${out.id(id)} (not stored locally)`
  const { channel, epoch, seq, label } = known.body
  const name = label === '' ? '' : ` "${escapeText(label)}"`
  return `release ${out.id(id)}${name} on ${channel}${out.options.long ? `, epoch ${epoch} seq ${seq}` : ''}`
}

/** Stages are numbered from 1, both in the statement and in `watch`. */
function widenLines({ release, stage }: Control, trustState: TrustState | null): string[] {
  const policy = (trustState === null ? null : findStoredRelease(trustState, release))?.body.policy
  const share = policy?.plan.stages[stage - 1]?.sharePpm
  if (policy === undefined || share === undefined)
    return [`  to stage ${stage} (plan not stored locally)`]
  const target = `  to stage ${stage} of ${policy.plan.stages.length}: ${formatShare(share)} of the fleet`
  const leastMs = firstStageOf(policy)
  return [
    ...(planRules(policy).hasStages ? [target] : []),
    ...(leastMs > 0 ? [`  ends the first stage's wait of ${formatDuration(leastMs)}`] : [])
  ]
}

function liftedText(out: Output, id: Bytes, trustState: TrustState | null): string {
  const statement = trustState?.held.get(toHex(id))?.parsed
  if (statement?.tag === 'control') {
    const { action, reason } = statement.known.body
    return `${action} ${out.id(id)}${reason === '' ? '' : ` "${escapeText(reason)}"`}`
  }
  if (statement?.tag === 'release') return `the floor of release ${out.id(id)}`
  return `${out.id(id)}: a brake, a dispute, or an unknown statement`
}

/** The names by which the JSON has always called these parts of a policy. */
const releasedNames: readonly (readonly [RegExp, string])[] = [
  [/^mode\./, 'how.'],
  [/^targeting\./, 'who.'],
  [/^approvals\.minShadows$/, 'others.first'],
  [/^approvals\.shadowFailuresToHalt$/, 'others.failures'],
  [/^approvals\.shadowWaitMs$/, 'others.waitMs'],
  [/^approvals\./, 'others.'],
  [/\.population$/, '.who'],
  [/\.maxCanaries$/, '.kT'],
  [/\.maxBaseline$/, '.kC'],
  [/\.minCanaries$/, '.qT'],
  [/\.minBaseline$/, '.qC']
]

/** A release review for `--json`. */
function releaseData(draft: Draft, review: ReleaseReview) {
  const { release, last, higher } = review
  const own = review.artifacts.find(({ ownBuild }) => ownBuild !== null)
  return {
    release: draft.id,
    label: release.label,
    channel: release.channel,
    epoch: release.epoch,
    seq: release.seq,
    kind: release.kind,
    source: release.source === null ? null : sourceData(release.source),
    recipe: review.recipe === null ? null : recipeData(review.recipe),
    last: last?.id ?? null,
    ...(higher && { higherVersion: higher.id }),
    steerable: review.isSteerable,
    drawers: review.drawSigners,
    attest: review.attest,
    build: own?.artifact.treeDigest ?? null,
    artifacts: review.artifacts.map(artifactData),
    policy: review.policy.map((change) => ({ ...change, path: releasedPath(change.path) }))
  }
}

function artifactData(review: ArtifactReview) {
  const { artifact, downloads, files, otaJson, image, params } = review
  const { schedules = [], warnings = [] } = review.processes ?? {}
  return {
    platform: artifact.platform,
    treeDigest: artifact.treeDigest,
    core: artifact.tree.key,
    entries: artifact.entries,
    bytes: artifact.bytes,
    patch: artifact.patch && { ...artifact.patch },
    ...(downloads && downloadData(artifact, downloads)),
    built: review.ownBuild !== null,
    files: files && {
      added: files.added.map(fileData),
      removed: files.removed.map(fileData),
      changed: files.changed.map(({ was, now }) => ({ ...fileData(now), was: fileData(was) }))
    },
    hooks: otaJson && listHooks(otaJson),
    ...(schedules.length > 0 && { schedules: schedules.map((one) => ({ ...one })) }),
    ...(warnings.length > 0 && { processWarnings: warnings }),
    egress: otaJson?.network.expect ?? null,
    otaJson: review.changesByPosition,
    params: params && {
      named: params.named,
      values: Object.fromEntries(params.values),
      changes: params.changes,
      restart: params.restart
    },
    ...(image && { image: { ...image.settings, changes: image.changes ?? [] } }),
    stateFaults: review.stateFaults,
    secrets: review.secrets?.map((secret) => ({ ...secret })) ?? null
  }
}

function releasedPath(path: string): string {
  return releasedNames.reduce((text, [pattern, name]) => text.replace(pattern, name), path)
}

function fileData({ path, bytes, note }: FileLine) {
  return { path, bytes, note }
}

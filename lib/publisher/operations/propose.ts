/** Drafts a release from packs, a plan and the state of the home. */
import type { Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { formatAge, formatDuration } from '../../core/base/quantities.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import type { Floor } from '../../core/records/authority/common-fields.ts'
import type { Policy } from '../../core/records/authority/policy.ts'
import type { Release } from '../../core/records/authority/release.ts'
import { presets, type PlanCensus, withFixes } from '../../core/rollout/plan/presets.ts'
import { reportersOf } from '../../core/records/authority/release-extensions.ts'
import { minPlanDurationMs } from '../../core/rollout/plan/duration.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { isDataRelease } from '../../core/records/ota-json/data-release.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import type { PublisherContext, Operation } from '../context.ts'
import { proposeRelease, type Proposal } from '../drafts/release.ts'
import { createDraft, draftName, type Draft } from '../drafts/request.ts'
import {
  estimateFleetSize,
  rememberedInstallations,
  findReporters,
  type ChannelCount,
  type FleetSize
} from '../members/fleet-size.ts'
import { currentRelease, refuseMissingParams, refuseOtherApp } from '../guards/forgotten.ts'
import { refuseForeignBinary } from '../guards/foreign-binary.ts'
import { signedNumbers } from '../keys/signing-journal.ts'
import { cachedOtaJson, packedFolder, readOtaJson, type PackFile } from '../pack/pack.ts'
import { checkParamsOnly, changesOnlyParams } from '../review/params-review.ts'
import { planOverrides } from '../review/plan-review.ts'
import { reportSilence } from '../release/roll-call.ts'
import { readPlan, readPlanHead, protectOpenNetwork, withDefaultPace } from '../drafts/read-plan.ts'
import { withTesters } from '../../core/records/authority/pace-extension.ts'
import { resolveInHome } from '../home/release-argument.ts'
import { warnOfExpiry } from '../home/trust-renewal.ts'
import { matchingArtifact, previousRelease } from '../pack/previous-release.ts'
import { isPrivateNetwork } from '../private/usable-record.ts'
import {
  asCheckedRollback,
  asHotfix,
  withoutStages
} from '../../core/rollout/plan/immediate-plan.ts'
import { planRules, trustRules } from '../../core/evidence/modes.ts'
import {
  withAcceptedFindings,
  type FindingKind
} from '../../core/records/authority/policy-extensions.ts'

/** Releases are named by label or id prefix. Null leaves a value to the plan or the default. */
export interface ReleaseSettings {
  readonly channel: string | null
  readonly kind: Release['kind'] | null
  /** A preset, or the path of a plan file. */
  readonly plan: string | null
  readonly nodes: number | null
  readonly label: string | null
  readonly notes: string
  readonly supersedes: string | null
  readonly fixes: string | null
  /** The release that a rollback ends. It replaces `supersedes` and `fixes`. */
  readonly rollsBack?: string
  /** The rollback takes no stages and no shadow. */
  readonly isImmediate?: boolean
  /** It replaces the other rollouts, and moves like a rollback once it has worked on one node. */
  readonly isHotfix?: boolean
  /** The kinds of findings that nodes do not hold against this release. */
  readonly accepted?: readonly FindingKind[]
  readonly floor: string | null
  readonly drawSigners: readonly string[]
  readonly seq: number | null
  /** Skips the checks for another app and for foreign binaries. */
  readonly force?: boolean
}

export type ReleaseContent = Pick<Proposal, 'packs' | 'source'>

type DraftRequest = ReleaseSettings &
  ReleaseContent & {
    /** The kind if none is given and the previous release is unavailable. Default: fail. */
    readonly defaultKind?: Release['kind']
    /** What peers have just said about the channel. `nodes` takes precedence. */
    readonly counted?: ChannelCount | null
    /** A rollout that can never finish, or that a hotfix replaces. The release ends it, unless it ends another. */
    readonly blocked?: Bytes | null
    /** Most nodes fail their users already, so a rollback can do no further harm. */
    readonly isFleetFailing?: boolean
  }

export interface ProposedRelease {
  readonly draft: Draft
  readonly release: Release
  /** The fleet size that the plan was compiled for. */
  readonly nodes: number
  /** What the plan overrides in `ota.json`, in sentences. */
  readonly overrides: readonly string[]
}

/** Works offline. Throws `USAGE`, `BAD_TREE`, `POLICY_INVALID` or `STALE_KEYS`. */
export async function draftRelease(
  operation: Operation,
  publisher: PublisherContext,
  trustState: TrustState,
  request: DraftRequest
): Promise<ProposedRelease> {
  const size = await sizeFleet(publisher, trustState, request)
  const { nodes, warning, ageMs = 0 } = size
  const proposal = await toProposal(publisher, trustState, request, size)
  const plain = proposeRelease(trustState, proposal)
  const release = releaseOf(plain)
  // A rollback returns to files that the channel has carried.
  if (request.force !== true && request.rollsBack === undefined) {
    await refuseOtherApp(operation, publisher, trustState, { ...request, channel: release.channel })
    for (const pack of request.packs) {
      await refuseForeignBinary(publisher, pack)
      await refuseMissingParams(publisher, currentRelease(trustState, release.channel), pack)
    }
  }
  if (release.kind === 'params' && !(await checkParamsOnly(publisher, trustState, release))) {
    operation.out.warn(
      'cannot compare: the last release is not available; nodes restart if code differs'
    )
  }
  await warnOfChangedKind(operation, publisher, trustState, { release, packs: request.packs })
  const { policy } = release
  if (request.plan !== 'fast') warnShortBakes(operation, policy)
  // A plan file may set its own fleet size.
  if (warning !== null && policy.plan.nodes === nodes) operation.out.warn(warning)
  if (request.counted && request.nodes === null && policy.plan.nodes === nodes)
    reportSilence(operation, request.counted, publisher.clock.wallMs())
  const rules = planRules(policy)
  if (size.isIntermittent === true && !rules.isIntermittent && !rules.isFast)
    operation.out.warn(
      'the nodes are programs that their users restart, so this plan will take far longer than it says; use --plan intermittent'
    )
  if (!request.counted) warnOfUnreportedRollout(operation, release)
  if (ageMs >= MINUTE && policy.plan.nodes === nodes)
    operation.out.note(`the plan uses the fleet size as of ${formatAge(ageMs)}`)
  warnEarlyEnd(operation, trustState, policy, publisher.clock.wallMs())
  warnOfExpiry(operation, publisher, trustState)
  const otaJsons = request.packs.map(({ otaJson }) => otaJson)
  const proposed = { draft: plain, release, nodes, overrides: planOverrides(policy, otaJsons) }
  if (!isPrivateNetwork(trustState)) return proposed
  const { encryptRelease } = await import('../private/encrypt-release.ts')
  const encrypted = await encryptRelease(operation, publisher, trustState, release)
  const draft = createDraft(trustState.network, { tag: 'release', release: encrypted })
  return { ...proposed, draft, release: encrypted }
}

async function sizeFleet(
  publisher: PublisherContext,
  trustState: TrustState,
  { nodes, counted, plan, channel: named }: DraftRequest
): Promise<FleetSize & PlanCensus> {
  // A plan file may name the channel, but is compiled for the size.
  const hasPlanFile = plan !== null && !presets.some((name) => name === plan)
  const channel = named ?? (hasPlanFile ? null : 'stable')
  const actual = channel ?? (await readPlanHead(publisher, plan)).channel ?? 'stable'
  const remembered = counted ? null : await rememberedInstallations(publisher, trustState, actual)
  const comesAndGoes = counted?.isIntermittent === true || remembered !== null
  const known = nodes ?? counted?.nodes ?? remembered
  if (known !== null) return { nodes: known, warning: null, isIntermittent: comesAndGoes }
  return await estimateFleetSize(publisher, trustState, channel)
}

/** Throws `USAGE` for a draft of another type. */
export function releaseOf(draft: Draft): Release {
  if (draft.body.tag === 'release') return draft.body.release
  throw new OtaError('USAGE', `${draftName(draft)} is not a release`, {
    hint: 'publish it with: ota-publish commit REQ SIG...'
  })
}

async function toProposal(
  publisher: PublisherContext,
  trustState: TrustState,
  request: DraftRequest,
  census: PlanCensus
): Promise<Proposal> {
  const isHotfix = request.isHotfix === true
  const preset = isHotfix && census.isIntermittent !== true ? 'urgent' : null
  const file = await readPlan(publisher, request.plan ?? preset, census)
  const isUrgent = isHotfix || (request.rollsBack ?? request.fixes ?? file.fixes) !== null
  const plan = isUrgent ? file : withDefaultPace(trustState.trust?.body, file)
  const channel = request.channel ?? plan.channel ?? 'stable'
  const kind =
    request.kind ??
    plan.kind ??
    (await chooseKind(publisher, trustState, { ...request, channel, policy: plan.policy }))
  // In a small plan, nodes on 0.2.0+253e776 never report on a release that fixes theirs.
  const isImmediate = request.isImmediate === true
  const field = !planRules(plan.policy).hasStages || isImmediate ? 'supersedes' : 'fixes'
  const signed = isImmediate
    ? withoutStages(plan.policy)
    : protectOpenNetwork(trustState.trust?.body.membership, plan)
  const isChecked = request.rollsBack !== undefined && request.isFleetFailing !== true
  const paced = isHotfix ? asHotfix(signed) : isChecked ? asCheckedRollback(signed) : signed
  const ext = census.isIntermittent === true ? withTesters(paced.ext) : paced.ext
  const policy = { ...paced, ext: withAcceptedFindings(ext, request.accepted ?? []) }
  const ended =
    request.rollsBack === undefined ? request : { ...request, [field]: request.rollsBack }
  const resolve = async (arg: string | null): Promise<Bytes | null> =>
    arg === null ? null : await resolveInHome(publisher, trustState, arg, { channel })
  const supersedes = await resolve(ended.supersedes ?? plan.supersedes)
  const fixes = await resolve(ended.fixes ?? plan.fixes)
  if (supersedes !== null && fixes !== null) {
    throw new OtaError('USAGE', '--supersedes and --fixes are mutually exclusive', {
      hint: '--fixes also ends the other rollout, and upgrades its nodes first'
    })
  }
  const { network } = trustState
  const epoch = trustState.trust?.body.epoch ?? 1
  const { storedInService } = await import('../home/stored-evidence.ts')
  const hasRollout = admittedReleases(trustState, channel).length > 0
  const isForCountedNode =
    hasRollout &&
    !planRules(policy).isIntermittent &&
    plan.policy.plan.nodes <= 1 &&
    request.nodes === null
  const reporters = isForCountedNode
    ? await findReporters(publisher, trustState, channel, request.counted)
    : null
  return {
    ...request,
    channel,
    kind,
    policy: fixes === null ? policy : withFixes(policy),
    supersedes: supersedes ?? (fixes === null ? (request.blocked ?? null) : null),
    fixes,
    // A rollback that nobody can report on does not wait.
    reporters: request.rollsBack !== undefined && reporters?.length === 0 ? null : reporters,
    inService: await storedInService(publisher, trustState, channel),
    floor: await parseFloor(publisher, trustState, request.floor ?? plan.floor, channel),
    // A key never signs one number twice.
    signed: await signedNumbers(publisher, network, { channel, epoch }),
    nowMs: publisher.clock.wallMs()
  }
}

async function chooseKind(
  publisher: PublisherContext,
  trustState: TrustState,
  request: DraftRequest & Pick<Proposal, 'channel' | 'policy'>
): Promise<Release['kind']> {
  const kind = (await inferKind(publisher, trustState, request)) ?? request.defaultKind
  // A rollback migrates nothing.
  if (kind === 'stateful' && request.rollsBack !== undefined) return 'code'
  if (kind !== undefined) return kind
  throw new OtaError('USAGE', '--kind is missing, and the previous release is not in this home', {
    hint: 'params, code or stateful'
  })
}

/** Pairs a pack with its `ota.json`, preferring the copy made when it was packed. */
export async function withOtaJson(
  publisher: PublisherContext,
  file: PackFile
): Promise<Proposal['packs'][number]> {
  const digest = file.artifact.treeDigest
  const folder = (await packedFolder(publisher, digest)) ?? file.folder
  const otaJson = (await cachedOtaJson(publisher, digest)) ?? (await readOtaJson(publisher, folder))
  return { file, otaJson }
}

/** Leaving `start` or `activate` out of `ota.json` by mistake would affect every node. */
async function warnOfChangedKind(
  { out }: Operation,
  publisher: PublisherContext,
  trustState: TrustState,
  { release, packs }: Pick<Proposal, 'packs'> & { readonly release: Release }
): Promise<void> {
  const pack = packs.find(({ otaJson }) => isDataRelease(otaJson)) ?? packs[0]
  if (pack === undefined) return
  const last = await previousRelease(publisher, trustState, release)
  const artifact = matchingArtifact(last, pack.file.artifact)
  const before = artifact === null ? null : await cachedOtaJson(publisher, artifact.treeDigest)
  if (before === null) return
  if (isDataRelease(pack.otaJson) && !isDataRelease(before)) {
    out.warn('ota.json has no "start": nodes will stop the program of the previous release')
  } else if (before.activate !== undefined && pack.otaJson.activate === undefined) {
    out.warn('ota.json has no "activate": nodes will no longer reload the service, nor stop it')
  }
}

/** Parses `--floor`: `self`, or the id of the oldest release that nodes may run. */
export async function parseFloor(
  publisher: PublisherContext,
  trustState: TrustState,
  arg: string | null,
  channel: string
): Promise<Floor> {
  if (arg === null) return { tag: 'none' }
  if (arg === 'self') return { tag: 'self' }
  return { tag: 'release', id: await resolveInHome(publisher, trustState, arg, { channel }) }
}

/** Warns if the plan ends before its last stage can open, leaving the fleet on two releases. */
function warnEarlyEnd(
  { out }: Operation,
  { trust }: TrustState,
  policy: Policy,
  nowMs: number
): void {
  const leastMs = minPlanDurationMs(policy, trustRules(trust?.body))
  const { startAtMs, endAtMs } = policy.time
  if (endAtMs === 0 || endAtMs >= Math.max(nowMs, startAtMs) + leastMs) return
  out.warn(`the plan ends too early: its stages take ${formatDuration(leastMs)}`)
}

function warnOfUnreportedRollout({ out }: Operation, release: Release): void {
  if (reportersOf(release)?.length !== 0) return
  const spread = formatDuration(planRules(release.policy).unreportedSpreadMs)
  out.warn(
    `no node is known to report, so a failure may not halt this release: nodes that have only a mirror each install it within ${spread}, or at once with --nodes 1`
  )
}

function warnShortBakes({ out }: Operation, { plan }: Policy): void {
  const shortest = Math.min(...plan.stages.map(({ bakeMs }) => bakeMs))
  if (shortest >= 60 * SECOND) return
  out.warn(`bakes as short as ${formatDuration(shortest)} are for tests and demos`)
}

/**
 * Compares the packs with the channel's newest release: `stateful` if the state's schema changes,
 * `params` if only parameters do, else `code`. Null if that release's files are not in this home.
 */
async function inferKind(
  publisher: PublisherContext,
  trustState: TrustState,
  { channel, packs, policy }: Pick<Proposal, 'channel' | 'packs' | 'policy'>
): Promise<Release['kind'] | null> {
  const [newest = null] = admittedReleases(trustState, channel)
  // A plan that restarts the controls is invalid for a `params` release.
  let isParams = packs.length > 0 && policy.mode.control === 'observe'
  let isKnown = true
  for (const { file, otaJson } of packs) {
    const before = matchingArtifact(newest, file.artifact)
    const old = before === null ? null : await cachedOtaJson(publisher, before.treeDigest)
    if (old !== null && old.state.schema !== otaJson.state.schema) return 'stateful'
    isKnown &&= before === null || old !== null
    isParams &&= before !== null && (await changesOnlyParams(publisher, before, file.artifact))
  }
  if (!isKnown) return null
  return isParams ? 'params' : 'code'
}

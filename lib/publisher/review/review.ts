/** Collects the facts a signer reviews before signing a release. */
import type { Manifest } from '../../core/artifact/manifest.ts'
import { viewInput } from '../../core/artifact/input-view.ts'
import type { Pack } from '../../core/artifact/pack.ts'
import { equal } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { decodeSignedText } from '../../core/base/user-text.ts'
import type { NetworkRules } from '../../core/evidence/modes.ts'
import type { PoolView } from '../../core/evidence/pool-view.ts'
import type { Policy } from '../../core/records/authority/policy.ts'
import type { Artifact, Release } from '../../core/records/authority/release.ts'
import { ROLE } from '../../core/records/authority/roles.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import { stateIncompatibilities } from '../../core/records/ota-json/state-compatibility.ts'
import { hookCommands } from '../../core/records/ota-json/hook-commands.ts'
import { comparableSettings } from '../../core/records/ota-json/decode.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import type { Recipe } from '../../core/records/build-recipe.ts'
import { imageMetadataFile } from '../../core/records/image/metadata.ts'
import { defaultPolicy } from '../../core/rollout/plan/defaults.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { roleMembers } from '../../core/trust/state/quorum.ts'
import { assetWarnings } from '../pack/asset-rollout.ts'
import {
  compareManifests,
  diffDocuments,
  type Difference,
  type FileChanges
} from '../../core/artifact/diff.ts'
import type { PublisherContext } from '../context.ts'
import type { FleetPace } from '../estimate/fleet-pace.ts'
import type { NodeRow } from '../fleet/types.ts'
import type { ImageReview } from './image-review.ts'
import { saveExcludePatterns } from '../pack/exclusions.ts'
import type { EarlierReleases } from './earlier-releases.ts'
import { matchingArtifact } from '../pack/previous-release.ts'
import {
  cachePack,
  packedFolder,
  cachedManifest,
  cachedOtaJson,
  matchBuild,
  readOtaJson,
  readParams,
  cachedFile
} from '../pack/pack.ts'
import { reviewParams, type ParamsReview } from './params-review.ts'
import { cachedRecipe } from '../home/source-cache.ts'
import type { Downloads } from '../patches/download-sizes.ts'
import { findSecrets, type SuspectedSecret } from '../pack/secrets.ts'
import { artifactsFor } from '../../core/records/authority/platforms.ts'
import { isPrivate } from '../../core/records/authority/privacy.ts'
import { expandPolicy } from './plan-review.ts'
import type { ProcessReview } from './process-review.ts'

/** Locally available information about one artifact. */
export interface ArtifactReview {
  readonly artifact: Artifact
  /** Name of the signer's matching build, or null. */
  readonly ownBuild: string | null
  /** Null if the files are available from neither `--build` nor an earlier pack. */
  readonly files: FileChanges | null
  /** Suspected secrets in the whole tree. Null when `files` is null. */
  readonly secrets: readonly SuspectedSecret[] | null
  /** True if the previous release's files for this platform are unavailable. */
  readonly isUncompared: boolean
  /** Null when `files` is null. */
  readonly otaJson: OtaJson | null
  /** Null unless it is an image and its files are available. */
  readonly image: ImageReview | null
  /** Changes to `ota.json`, if both versions are available. */
  readonly changes: readonly Difference[]
  /** The same with each process named by its position, as `--json` has always had them. */
  readonly changesByPosition: readonly Difference[]
  readonly isComparedOtaJson: boolean
  /** Null unless `ota.json` is available and has that section. */
  readonly processes: ProcessReview | null
  /** Null where the app takes no parameters, or `otaJson` is null. */
  readonly params: ParamsReview | null
  /** State incompatibilities that prevent an upgrade from the previous release. */
  readonly stateFaults: readonly string[]
  /** Whether nodes can upgrade from the release that is rolling out, but not from the one in service. */
  readonly needsAwaited?: boolean
  /** Why visitors may lose scripts while two versions serve. */
  readonly assetWarnings: readonly string[]
  /** What will judge it on the nodes. Empty if `otaJson` is null. */
  readonly judging?: readonly string[]
  /** How long the nodes expect the app to pause; null if they expect no pause. */
  readonly pause?: string | null
  /** What the nodes have reported about the pace of a rollout. */
  readonly pace?: FleetPace
  /** Why the rollout can take longer than the plan's estimate. */
  readonly delays?: readonly string[]
  /** Download sizes; null unless patches were made locally. */
  readonly downloads: Downloads | null
}

export interface ReleaseReview extends EarlierReleases {
  /** Set by a caller that has asked the nodes for their versions. */
  readonly areNodesNewEnough?: boolean
  /** The rules that set the rollout's pace. By default, those among members. */
  readonly network?: NetworkRules
  readonly followers?: FollowerReview
  readonly groups?: GroupReview
  readonly release: Release
  /** Null if there is no source or its recipe is not cached. */
  readonly recipe: Recipe | null
  readonly artifacts: readonly ArtifactReview[]
  /** Every value of the policy that differs from the last release, or from the defaults. */
  readonly policy: readonly Difference[]
  /** Number of organisations that must attest; null if the trust is unknown. */
  readonly attest: number | null
  /** True without draw signers: the drafter could vary the body to choose the rollout order. */
  readonly isSteerable: boolean
  /** Whether the trust lists a draw signer. */
  readonly canDraw: boolean
  /** Labels of the named draw signers; `?` if the local trust does not list one. */
  readonly drawSigners: readonly string[]
}

/** The signer's own build. A null `platform` selects the local platform, or the only one. */
export interface OwnBuild {
  /** Absolute path. */
  readonly folder: string
  /** The path as given on the command line. */
  readonly name: string
  readonly platform: string | null
  /** Patterns of `--exclude`. */
  readonly exclude?: readonly string[]
}

export interface ReviewOptions {
  readonly trustState: TrustState | null
  /** Null if the trust is unknown. */
  readonly trust: Trust | null
  /** The fleet's evidence, if peers have supplied it. */
  readonly pool?: PoolView | undefined
  readonly builds: readonly OwnBuild[]
  /** The local platform, such as `linux-x64`. */
  readonly localPlatform: string
  /** Cache build metadata for comparison with the next release. */
  readonly remember: boolean
  /** The nodes of every channel, if they were asked. */
  readonly nodes?: readonly NodeRow[] | undefined
}

/**
 * Reviews the release decoded from the bytes to be signed. Throws `BUILD_MISMATCH` if a build has a
 * different digest or core key, and `USAGE` if the release lacks its platform.
 */
export async function reviewRelease(
  publisher: PublisherContext,
  release: Release,
  options: ReviewOptions
): Promise<ReleaseReview> {
  const { trustState, trust } = options
  const earlier: EarlierReleases =
    trustState === null
      ? { previous: null, last: null, higher: null }
      : await (
          await import('./earlier-releases.ts')
        ).findEarlierReleases(publisher, trustState, release, options.pool)
  const { last, awaited } = earlier
  const builds = new Map<Artifact, OwnBuild>()
  for (const build of options.builds) {
    const artifact = artifactFor(release, build, options.localPlatform)
    if (builds.has(artifact)) {
      throw new OtaError('USAGE', `--build is given twice for ${artifact.platform}`)
    }
    builds.set(artifact, build)
  }
  const isEncrypted = isPrivate(release)
  const artifacts: ArtifactReview[] = []
  for (const artifact of release.artifacts) {
    const build = builds.get(artifact) ?? null
    artifacts.push(
      await reviewArtifact(publisher, artifact, {
        ...options,
        last,
        awaited,
        build,
        isEncrypted,
        policy: release.policy
      })
    )
  }
  return {
    ...earlier,
    release,
    recipe: release.source === null ? null : await cachedRecipe(publisher, release.source),
    artifacts,
    policy: diffDocuments(
      expandPolicy(last?.body.policy ?? baselinePolicy(release.policy)),
      expandPolicy(release.policy)
    ),
    attest: trust === null ? null : attestsNeeded(release, trust),
    isSteerable: release.drawSigners.length === 0,
    canDraw: trust !== null && roleMembers(trust, 'draw').length > 0,
    drawSigners: drawSignersOf(release, trust)
  }
}

/** Lists the hook commands that nodes will run. */
export function listHooks(otaJson: OtaJson): readonly string[] {
  return hookCommands(otaJson).map(({ name, run }) => `${name}: ${run.join(' ')}`)
}

/** Selects the artifact for a build: the given platform, the local one, or the only one. */
function artifactFor(release: Release, { platform }: OwnBuild, localPlatform: string): Artifact {
  const wanted = platform ?? localPlatform
  const [match] = artifactsFor(release.artifacts, wanted)
  const [only] = release.artifacts
  if (match !== undefined) return match
  if (only !== undefined && release.artifacts.length === 1 && platform === null) return only
  const platforms = release.artifacts.map((artifact) => artifact.platform).join(', ')
  throw new OtaError('USAGE', `the release has no build for ${wanted}`, {
    hint: `it has ${platforms}: select the one you built, as in --build ${only?.platform ?? 'P'}=DIR`
  })
}

/** The stricter of trust and policy. A node may require more. */
function attestsNeeded({ policy }: Release, trust: Trust): number {
  const build = trust.roles.find(({ role }) => role === ROLE.build)
  return Math.max(build?.threshold ?? 0, policy.approvals.attest)
}

function drawSignersOf({ drawSigners }: Release, trust: Trust | null): readonly string[] {
  const listed = trust === null ? [] : roleMembers(trust, 'draw')
  return drawSigners.map((key) => {
    const member = listed.find((drawSigner) => equal(drawSigner.key, key))
    return member?.label ?? '?'
  })
}

interface ArtifactReviewOptions extends ReviewOptions {
  readonly last: KnownRelease | null
  readonly awaited: KnownRelease | undefined
  readonly build: OwnBuild | null
  readonly isEncrypted: boolean
  readonly policy: Release['policy']
}

async function reviewArtifact(
  publisher: PublisherContext,
  artifact: Artifact,
  options: ArtifactReviewOptions
): Promise<ArtifactReview> {
  const { last, build, remember, trustState, isEncrypted, policy, trust } = options
  const pack = build && (await packBuild(publisher, build, artifact, { remember, isEncrypted }))
  const own = build && pack && { ...build, manifest: pack.manifest }
  const now = await readTree(publisher, artifact, own)
  const { manifest, otaJson } = now
  const before = matchingArtifact(last, artifact)
  const previous = before && (await readTree(publisher, before, null))
  const [old, oldJson] = [previous?.manifest ?? null, previous?.otaJson ?? null]
  // Without the old manifest, every file appears to be new.
  const isUncompared = manifest !== null && before !== null && old === null
  const image =
    now.image && (await import('./image-review.ts')).reviewImage(previous?.image ?? null, now.image)
  const folder = build?.folder ?? (await packedFolder(publisher, artifact.treeDigest))
  const files = image?.files ?? (manifest === null ? null : compareManifests(old, manifest))
  const { describeDelays, describeJudging, expectedPace } = await import('./judging-checks.ts')
  const { describeExpectedPause } = await import('../estimate/pauses.ts')
  const { describeProgramJudging } = await import('./program-checks.ts')
  const replaced = oldJson ?? (before === null && trustState !== null ? 'none' : 'unknown')
  const nodes = options.nodes?.filter(({ channel }) => channel === last?.body.channel) ?? []
  const isOpen = trust !== null && trust.membership !== 'enrolled'
  const subject = otaJson && ({ otaJson, previous: replaced, policy, isOpen, nodes } as const)
  const { readDownloadSizes } = await import('../patches/download-sizes.ts')
  return {
    artifact,
    image,
    judging: subject ? [...describeJudging(subject), ...describeProgramJudging(subject)] : [],
    pause: otaJson && describeExpectedPause(otaJson, nodes),
    pace: expectedPace(subject ?? { policy, nodes }),
    delays: subject ? describeDelays(subject) : [],
    secrets: manifest && (await findSecrets(publisher.disk, folder, manifest)),
    ownBuild: build?.name ?? null,
    files,
    isUncompared,
    otaJson,
    changes:
      otaJson === null || oldJson === null
        ? []
        : diffDocuments(withProcessesByName(oldJson), withProcessesByName(otaJson)),
    changesByPosition:
      otaJson && oldJson
        ? diffDocuments(comparableSettings(oldJson), comparableSettings(otaJson))
        : [],
    processes:
      otaJson &&
      now.processFile &&
      (await import('./process-review.ts')).reviewProcesses({
        otaJson,
        file: now.processFile,
        previous: oldJson,
        nowMs: publisher.clock.wallMs()
      }),
    isComparedOtaJson: otaJson !== null && oldJson !== null,
    params: now.params && reviewParams(previous?.params ?? null, now.params),
    ...(await reviewState(publisher, artifact, { otaJson, oldJson, awaited: options.awaited })),
    assetWarnings: otaJson && manifest && files ? assetWarnings(otaJson, manifest, files) : [],
    downloads: await readDownloadSizes(publisher, artifact, trustState)
  }
}

interface StateSubject extends Pick<ArtifactReviewOptions, 'awaited'> {
  readonly otaJson: OtaJson | null
  /** That of the release in service. */
  readonly oldJson: OtaJson | null
}

/** A queued release takes over the state of the release that it waits for. */
async function reviewState(
  publisher: PublisherContext,
  artifact: Artifact,
  { otaJson, oldJson, awaited }: StateSubject
): Promise<Pick<ArtifactReview, 'stateFaults' | 'needsAwaited'>> {
  const faultsFrom = (old: OtaJson | null): readonly string[] =>
    otaJson && old
      ? stateIncompatibilities({ schema: old.state.schema, rules: old.state }, otaJson.state)
      : []
  const next = matchingArtifact(awaited ?? null, artifact)
  if (next === null) return { stateFaults: faultsFrom(oldJson) }
  const stateFaults = faultsFrom(await cachedOtaJson(publisher, next.treeDigest))
  return { stateFaults, needsAwaited: stateFaults.length === 0 && faultsFrom(oldJson).length > 0 }
}

/** For a comparison, in which the order of the processes means nothing. */
function withProcessesByName(otaJson: OtaJson): object {
  const { peerTest, verify, ...rest } = comparableSettings(otaJson)
  const tests = peerTest === undefined ? verify : { ...verify, peer: peerTest }
  return {
    ...rest,
    ...(tests && { verify: tests }),
    processes: new Map(otaJson.processes?.map((one) => [one.name, one]))
  }
}

/** What is known here of a tree's files. The signer's `own` build may not be cached. */
async function readTree(
  publisher: PublisherContext,
  { treeDigest }: Artifact,
  own: { readonly folder: string; readonly manifest: Manifest } | null
) {
  const manifest = own?.manifest ?? (await cachedManifest(publisher, treeDigest))
  const otaJson = await (own
    ? readOtaJson(publisher, own.folder)
    : cachedOtaJson(publisher, treeDigest))
  const bytes = await (own
    ? readParams(publisher, own.folder)
    : cachedFile(publisher, treeDigest, 'params'))
  const file = await (own
    ? publisher.disk.read(`${own.folder}/ota.json`)
    : cachedFile(publisher, treeDigest, 'ota'))
  // The decoded file lacks a section in which every process is ignored.
  const processFile =
    file && (otaJson?.processes || decodeSignedText(file).includes('"processes"')) ? file : null
  const known = {
    manifest,
    otaJson,
    processFile,
    params: otaJson && { otaJson, bytes },
    image: null
  }
  if (manifest === null || otaJson?.image === undefined) return known
  const metadata = await (own
    ? publisher.disk.read(`${own.folder}/${imageMetadataFile}`)
    : cachedFile(publisher, treeDigest, 'image'))
  return { ...known, image: metadata && { manifest, otaJson, metadata } }
}

async function packBuild(
  publisher: PublisherContext,
  build: OwnBuild,
  artifact: Artifact,
  { remember, isEncrypted }: Pick<ArtifactReviewOptions, 'remember' | 'isEncrypted'>
): Promise<Pack> {
  const { disk } = await viewInput(publisher.disk, build.folder, build.exclude)
  const signed = { ...artifact, tree: isEncrypted ? null : artifact.tree }
  const pack = await matchBuild({ ...publisher, disk }, build, signed, { dryRun: !remember })
  if (remember) {
    await cachePack(publisher, { artifact, folder: build.folder }, pack)
    await saveExcludePatterns(publisher, artifact.treeDigest, build.exclude)
  }
  return pack
}

/** The default policy with this policy's plan, which is displayed separately. */
function baselinePolicy(policy: Policy): Policy {
  const { riskPerStagePpm } = policy.gate
  const { requires } = policy.targeting
  const targeting = { ...defaultPolicy.targeting, requires }
  return {
    ...defaultPolicy,
    plan: policy.plan,
    gate: { ...defaultPolicy.gate, riskPerStagePpm },
    targeting
  }
}

export interface GroupReview {
  /** The size of each group under `handover.maxUnavailable`. */
  readonly lines: readonly string[]
  /** Whether the members of a group cannot stop now. */
  readonly isBlocked: boolean
  readonly warnings: readonly string[]
}

export interface FollowerReview {
  readonly total: number
  /** From the completion until the last follower begins. Null if there is nothing to time. */
  readonly durationMs: number | null
  readonly text: string | null
  readonly warnings: readonly string[]
}

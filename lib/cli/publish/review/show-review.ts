import { unreachable } from '../../../core/base/assert.ts'
import { OtaError } from '../../../core/base/errors.ts'
import type { Trust } from '../../../core/records/authority/trust.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import { explainTrust } from '../../../publisher/drafts/initial-trust.ts'
import { draftName, type Draft } from '../../../publisher/drafts/request.ts'
import { reviewRelease, type OwnBuild } from '../../../publisher/review.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import type { OutputValue } from '../../shared/output.ts'
import type { CommandContext } from '../../shared/program.ts'
import { pluralize, escapeText } from '../../../core/base/format-text.ts'
import { createPublisherContext } from '../io.ts'
import { thisPlatform } from '../../../publisher/platform.ts'
import { controlLines, revokeLines } from './control.ts'
import { eraLines } from './era.ts'
import { releaseData } from './release-data.ts'
import { releaseLines } from './release.ts'
import { trustChanges, trustLines } from './trust.ts'
import type { SuspectedSecret } from '../../../publisher/secrets.ts'
import { warnOfSecrets } from '../output/secret-warnings.ts'

export interface ReviewResult {
  readonly data: { readonly [key: string]: OutputValue | undefined }
  /** Summary for the confirmation prompt. */
  readonly sentence: string
}

export interface ReviewInput {
  readonly publisher: PublisherContext
  readonly draft: Draft
  /** Null if this home follows no network. */
  readonly trustState: TrustState | null
  /** Null if the trust is unknown. */
  readonly trust: Trust | null
  /** Whether every node is known to have the version that a release needs. */
  readonly areNodesNewEnough?: boolean
}

interface RenderedReview {
  readonly data: ReviewResult['data']
  readonly lines: readonly string[]
  readonly secrets?: readonly SuspectedSecret[]
  readonly sentence: string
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
  const { data, lines, sentence, secrets = [] } = await render(context, input, builds)
  const unknown =
    trust === null ? ['trust unknown here: cannot determine the eligible signers'] : []
  out.result('review', data, [...lines, ...(isFirstTrust(draft) ? [] : unknown)])
  if (trust !== null && !input.trustState?.trust && !isFirstTrust(draft)) {
    const subject = `trust ${trust.version}, which was signed here`
    out.note(`checked against ${subject}: this machine cannot tell whether it is current`)
  }
  warnOfSecrets(out, secrets)
  if (draft.body.tag === 'trust' && input.trustState !== null) {
    const { warnOfEnrolChanges } = await import('../../../publisher/operations/enrol-warnings.ts')
    warnOfEnrolChanges(context, input.trustState, draft.body.trust)
  }
  return { data, sentence }
}

/** The first trust lists its own signers. */
function isFirstTrust({ body }: Draft): boolean {
  return body.tag === 'trust' && body.trust.version === 1
}

async function render(
  context: CommandContext,
  { publisher, draft, trustState, trust, areNodesNewEnough = false }: ReviewInput,
  builds: readonly OwnBuild[]
): Promise<RenderedReview> {
  const { out } = context
  const { body } = draft
  const name = escapeText((body.tag === 'trust' ? body.trust : trust)?.name ?? 'an unknown network')
  switch (body.tag) {
    case 'release': {
      const { release } = body
      const remember = !context.dryRun
      const options = { trustState, trust, builds, localPlatform: thisPlatform(), remember }
      const review = await reviewRelease(publisher, release, options)
      const files = release.artifacts.reduce((sum, { entries }) => sum + entries, 0)
      const subject = `release ${out.id(draft.id)} of ${name}, ${pluralize(files, 'file')}`
      return {
        data: releaseData(draft, review),
        lines: releaseLines(out, draft, { ...review, areNodesNewEnough }, publisher.clock.wallMs()),
        secrets: review.artifacts.flatMap(({ secrets }) => secrets ?? []),
        sentence: `${subject}, for everyone on "${release.channel}"`
      }
    }
    case 'trust':
      return await showTrust(context, draft, body.trust, trustState?.trust?.body ?? trust)
    case 'control': {
      const { action, release, reason, resume, stage, lifts, exclude } = body.control
      const more = { stage, lifts, exclude, trust: body.control.head.trustId }
      return {
        data: { control: draft.id, action, release, reason, resume, ...more },
        lines: controlLines(out, body.control, trustState),
        sentence: `${action} of release ${out.id(release)} of ${name}`
      }
    }
    case 'revoke': {
      const { invite, slots } = body.revoke
      return {
        data: { revoke: draft.id, invite, slots },
        lines: revokeLines(out, body.revoke),
        sentence: `revoke of invite ${out.id(invite)} of ${name}`
      }
    }
    case 'era': {
      const { action, name: era, seq, source, at } = body.era
      return {
        data: { statement: draft.id, era, action, seq, source, at },
        lines: eraLines(body.era),
        sentence: `${action} of era "${escapeText(era)}" of ${name}`
      }
    }
    default:
      return unreachable(body)
  }
}

async function showTrust(
  { out }: CommandContext,
  draft: Draft,
  next: Trust,
  before: Trust | null
): Promise<RenderedReview> {
  // Imported on demand: most reviews are of releases.
  const { diffRoleMembers } = await import('../../../publisher/drafts/trust-rotation.ts')
  const memberDiff = before === null ? {} : diffRoleMembers(before, next)
  const { version, epoch, expiresMs } = next
  const changes =
    before === null
      ? ['no earlier trust available for comparison']
      : [`against trust ${before.version}:`, ...trustChanges(out, before, next)]
  return {
    data: { trust: draft.id, version, epoch, expiresMs, ...memberDiff },
    lines: [...trustLines(out, next), ...(version === 1 ? [] : changes), ...explainTrust(next)],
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

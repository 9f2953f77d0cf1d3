import { unreachable } from '../../../base/assert.ts'
import { OtaError } from '../../../base/errors.ts'
import type { Trust } from '../../../records/authority/trust.ts'
import type { PublisherContext } from '../../../publish/context.ts'
import { explainTrust } from '../../../publish/drafts/initial-trust.ts'
import { diffRoleMembers } from '../../../publish/drafts/trust-rotation.ts'
import { draftName, type Draft } from '../../../publish/drafts/request.ts'
import { reviewRelease, type OwnBuild } from '../../../publish/review.ts'
import type { TrustState } from '../../../trust/state/trust-state.ts'
import type { OutputValue } from '../../shared/output.ts'
import type { CommandContext } from '../../shared/program.ts'
import { pluralize, escapeText } from '../../../base/format-text.ts'
import { createPublisherContext, resolveTree } from '../io.ts'
import { thisPlatform } from '../../../publish/platform.ts'
import { controlLines, revokeLines } from './control.ts'
import { eraLines } from './era.ts'
import { releaseData, releaseLines } from './release.ts'
import { trustChanges, trustLines } from './trust.ts'
import type { SuspectedSecret } from '../../../publish/secrets.ts'
import { warnOfSecrets } from '../output/secret-warnings.ts'

export interface ReviewResult {
  readonly data: { readonly [key: string]: OutputValue | undefined }
  /** What is signed, in one phrase. */
  readonly sentence: string
}

export interface ReviewInput {
  readonly desk: PublisherContext
  readonly draft: Draft
  /** Null: this home follows no network. */
  readonly trustState: TrustState | null
  /** Null if the trust is unknown. */
  readonly trust: Trust | null
}

interface RenderedReview {
  readonly data: ReviewResult['data']
  readonly lines: readonly string[]
  readonly secrets?: readonly SuspectedSecret[]
  readonly sentence: string
}

/**
 * Shows everything that a signature on `draft` would vouch for, decoded from the bytes that are
 * signed and nothing else, and what it changes. Throws `BUILD_MISMATCH` for a `--build` that gives
 * another tree, `UNSUPPORTED` for what this version cannot show.
 */
export async function showReview(
  context: CommandContext,
  input: ReviewInput
): Promise<ReviewResult> {
  const { out } = context
  const { draft, trust } = input
  const builds = await buildsOf(context)
  if (builds.length > 0 && draft.body.tag !== 'release') {
    throw new OtaError('USAGE', `--build goes with a release, this is ${draftName(draft)}`)
  }
  const { data, lines, sentence, secrets = [] } = await render(context, input, builds)
  const unknown =
    trust === null ? ['trust unknown here: cannot determine the eligible signers'] : []
  out.result('review', data, [...lines, ...(isFirstTrust(draft) ? [] : unknown)])
  if (trust !== null && !input.trustState?.trust && !isFirstTrust(draft)) {
    const what = `trust ${trust.version}, which was signed here`
    out.note(`judged by ${what}: whether it is in force is not known on this machine`)
  }
  warnOfSecrets(out, secrets)
  return { data, sentence }
}

/** The first trust lists its own signers. */
function isFirstTrust({ body }: Draft): boolean {
  return body.tag === 'trust' && body.trust.version === 1
}

async function render(
  context: CommandContext,
  { desk: publisher, draft, trustState, trust }: ReviewInput,
  builds: readonly OwnBuild[]
): Promise<RenderedReview> {
  const { out } = context
  const { body } = draft
  const name = escapeText((body.tag === 'trust' ? body.trust : trust)?.name ?? 'an unknown network')
  switch (body.tag) {
    case 'release': {
      const { release } = body
      const remember = !context.dryRun
      const options = { trustState, trust, builds, here: thisPlatform(), remember }
      const review = await reviewRelease(publisher, release, options)
      const files = release.artifacts.reduce((sum, { entries }) => sum + entries, 0)
      const what = `release ${out.id(draft.id)} of ${name}, ${pluralize(files, 'file')}`
      return {
        data: releaseData(draft, review),
        lines: releaseLines(out, draft, review),
        secrets: review.artifacts.flatMap(({ secrets }) => secrets ?? []),
        sentence: `${what}, for everyone on "${release.channel}"`
      }
    }
    case 'trust':
      return showTrust(context, draft, body.trust, trustState?.trust?.body ?? trust)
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

function showTrust(
  { out }: CommandContext,
  draft: Draft,
  next: Trust,
  before: Trust | null
): RenderedReview {
  const moved = before === null ? {} : diffRoleMembers(before, next)
  const { version, epoch, expiresMs } = next
  const changes =
    before === null
      ? ['no trust before it is here: all of it is new']
      : [`against trust ${before.version}:`, ...trustChanges(out, before, next)]
  return {
    data: { trust: draft.id, version, epoch, expiresMs, ...moved },
    lines: [...trustLines(out, next), ...(version === 1 ? [] : changes), ...explainTrust(next)],
    sentence: `${draftName(draft)} of ${escapeText(next.name)}`
  }
}

/** `--build TREE` or `--build PLATFORM=TREE`, each its own; `--platform` names that of one. */
async function buildsOf(context: CommandContext): Promise<readonly OwnBuild[]> {
  const { flags } = context
  const platform = flags.text('platform')
  const words = flags.list('build')
  if (platform !== null && words.length === 0) {
    throw new OtaError('USAGE', '--platform says which platform --build is, and there is none')
  }
  const exclude = flags.list('exclude')
  if (exclude.length > 0 && words.length === 0) {
    throw new OtaError('USAGE', '--exclude applies to --build; to change the release, pack again')
  }
  const publisher = createPublisherContext(context)
  const builds = words.map(async (arg) => {
    const named = /^([a-z0-9]+-[a-z0-9]+)=(.+)$/.exec(arg)
    const name = named?.[2] ?? arg
    return {
      folder: await resolveTree(context, publisher, name),
      name,
      platform: named?.[1] ?? platform,
      exclude
    }
  })
  return await Promise.all(builds)
}

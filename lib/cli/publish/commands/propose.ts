import { escapeText } from '../../../core/base/format-text.ts'
import { shellQuote } from '../../../core/base/shell.ts'
import { OtaError } from '../../../core/base/errors.ts'
import {
  decodeUserText,
  formatParseError,
  normalizeLine,
  normalizeNote
} from '../../../core/base/user-text.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import { precedingRollout, type Proposal } from '../../../publisher/drafts/release.ts'
import { decodePackFile } from '../../../publisher/pack/pack.ts'
import { readSourceFile } from '../../../publisher/home/source-cache.ts'
import { minPlanDurationMs } from '../../../core/rollout/plan/duration.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { name } from '../../../core/records/codec/primitives.ts'
import { releaseTexts } from '../../../core/records/authority/release.ts'
import { checkText, wroteMessage, readUserFile, writeRequest } from '../io.ts'
import {
  draftRelease,
  withOtaJson,
  type ReleaseContent,
  type ReleaseSettings
} from '../../../publisher/operations/propose.ts'
import { openSyncedHome } from '../home.ts'
import {
  findingKinds,
  type FindingKind
} from '../../../core/records/authority/policy-extensions.ts'
import { trustRules } from '../../../core/evidence/modes.ts'

/** A sequence number is a u32. */
const SEQ_MAX = 0xffff_ffff

/** `propose`: drafts a release and writes its signing request. */
export async function propose(context: CommandContext): Promise<CommandResult> {
  const { out, flags } = context
  const {
    publisher,
    authority,
    statuses,
    nodes: rows = []
  } = await openSyncedHome(context, {
    subject: 'releases',
    isOnlineIfNew: true,
    needsFleet: true
  })
  const { trustState } = authority
  const request = {
    ...(await readReleaseSettings(context, publisher)),
    ...(await readPacks(publisher, context.args))
  }
  const { draft, release, nodes, overrides } = await draftRelease(
    context,
    publisher,
    trustState,
    request
  )
  const { channel, epoch, seq, label, kind, head, policy } = release
  const path = flags.text('output') ?? `${channel}-${seq}.req`
  await writeRequest(context, publisher, path, draft)
  const { firstReleaseSentence, planSentence, planSummary } = await import('../output/plan.ts')
  const preceding = precedingRollout(trustState, release)
  const network = trustRules(trustState.trust?.body)
  const data = {
    request: path,
    release: draft.id,
    channel,
    epoch,
    seq,
    label,
    census: nodes,
    plan: planSummary(policy),
    leastMs: minPlanDurationMs(policy, network),
    waitsFor: preceding?.id ?? null
  }
  const isFirst = seq === 1 && trustState.releases.every(({ body }) => body.channel !== channel)
  const { reviewKnownFollowers } = await import('../../../publisher/review/follower-review.ts')
  const { oneWayWarnings } = await import('../../../publisher/review/one-way.ts')
  const known = { publisher, trustState, trust: trustState.trust?.body ?? null }
  const followers = await reviewKnownFollowers(known, release, { isFirst, builds: request.packs })
  const { expectedPace } = await import('../../../publisher/review/judging-checks.ts')
  const own = rows.filter((node) => node.channel === channel)
  const pace = expectedPace({ policy, otaJson: request.packs[0]?.otaJson, nodes: own })
  const order = `channel ${channel}  epoch ${epoch} seq ${seq}  label "${escapeText(label)}"`
  const before = preceding === null ? '' : `the rollout of ${out.id(preceding.id)} has ended`
  out.result('propose', data, [
    `release ${out.id(draft.id)}  ${order}  kind ${kind}  trust ${head.trustVersion}`,
    `plan for ${isFirst ? firstReleaseSentence(policy) : planSentence(policy, pace, network)}`,
    ...overrides,
    ...(followers.text === null ? [] : [`followers: ${followers.text}`]),
    preceding === null
      ? 'starts when it is committed'
      : `starts when ${before}, if it is still under way; --supersedes ${out.id(preceding.id)} ends it`
  ])
  for (const text of [...followers.warnings, ...oneWayWarnings({ trustState, statuses }, release)])
    out.warnOnStderr(text)
  out.note(
    `${wroteMessage(context, path)}: nothing is published yet; signers run: ota-publish sign ${shellQuote(path)}; then run: ota-publish release ${shellQuote(path)} SIG...`,
    ['sign']
  )
  return { data }
}

export async function readReleaseSettings(
  { flags }: CommandContext,
  publisher: PublisherContext
): Promise<ReleaseSettings> {
  const [channel, label] = [flags.text('channel'), flags.text('label')]
  const notes = await readNotes(publisher, flags.text('notes'))
  checkText('--channel', name, channel)
  checkText('--label', releaseTexts.label, label && normalizeLine(label))
  checkText('--notes', releaseTexts.notes, normalizeNote(notes))
  const accepted = flags.commaList('accept').map(parseFindingKind)
  return {
    channel,
    kind: flags.choice('kind', ['params', 'code', 'stateful']),
    plan: flags.text('plan'),
    nodes: flags.count('nodes', 1, 100_000_000),
    label,
    notes,
    supersedes: flags.text('supersedes'),
    fixes: flags.text('fixes'),
    floor: flags.text('floor'),
    drawSigners: flags.text('draw')?.split(',') ?? [],
    seq: flags.count('seq', 1, SEQ_MAX),
    // Left out unless it is set, because pending drafts are stored with a hash of the settings.
    ...(flags.has('force') && { force: true }),
    ...(accepted.length > 0 && { accepted }),
    ...(flags.isGiven('now') && { isHotfix: true })
  }
}

function parseFindingKind(text: string): FindingKind {
  const kind = findingKinds.find((one) => one === text.trim())
  if (kind !== undefined) return kind
  throw new OtaError('USAGE', `--accept must be one of ${findingKinds.join(', ')}, got "${text}"`)
}

/** Reads the pack files and at most one source file. */
export async function readPacks(
  publisher: PublisherContext,
  paths: readonly string[]
): Promise<ReleaseContent> {
  let source: Proposal['source'] = null
  const packs: Proposal['packs'][number][] = []
  for (const path of paths) {
    const bytes = await readUserFile(publisher, path)
    const parsed = readSourceFile(bytes, path)
    if (parsed !== null && source !== null) {
      throw new OtaError('USAGE', `${path}: a release can have only one source`)
    }
    source ??= parsed
    if (parsed !== null) continue
    for (const file of decodePackFile(bytes, path)) packs.push(await withOtaJson(publisher, file))
  }
  return { packs, source }
}

async function readNotes(publisher: PublisherContext, path: string | null): Promise<string> {
  if (path === null) return ''
  const bytes = await readUserFile(publisher, path)
  const text = decodeUserText(bytes)
  if (typeof text === 'string') return text.trimEnd()
  throw new OtaError('USAGE', `${path}, ${formatParseError(text)}`, { hint: text.hint })
}

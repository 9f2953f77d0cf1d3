/** Formats a release review: what changes, what will run, the download and the plan. */
import { equal } from '../../../core/base/bytes.ts'
import { pluralize, escapeText } from '../../../core/base/format-text.ts'
import { formatAge } from '../../../core/base/quantities.ts'
import { MINUTE, formatSize } from '../../../core/base/units.ts'
import type { Draft } from '../../../publisher/drafts/request.ts'
import { diffPlans, planOverrides, reviewPlan } from '../../../publisher/plan-review.ts'
import { matchingArtifact } from '../../../publisher/previous-release.ts'
import type { ArtifactReview, ReleaseReview } from '../../../publisher/review.ts'
import type { Release } from '../../../core/records/authority/release.ts'
import { unknownInPolicy } from '../../../core/records/authority/statement-body.ts'
import type { OtaJson } from '../../../core/records/ota-json/types.ts'
import { isFastPlan } from '../../../core/rollout/plan/presets.ts'
import type { KnownRelease } from '../../../core/trust/state/known-statement.ts'
import type { Output } from '../../shared/output.ts'
import { downloadData, downloadLines } from '../output/pack.ts'
import { planSentence } from '../output/plan.ts'
import { appRows } from './app.ts'
import { approvalRows } from './approvals.ts'
import { fileRows } from './files.ts'
import { formatPolicyChange } from './policy.ts'
import { changeText, detail, formatRows, main, warning, type Row } from './rows.ts'
import { sourceLines } from './source.ts'
import { extLines } from './trust.ts'
import { isPrivate, privacyTag } from '../../../core/records/authority/privacy.ts'
import { inServiceTag } from '../../../core/records/authority/in-service-extension.ts'

/** Corrected drafts skip a few numbers. A far larger one would outrank later releases. */
const MAX_USUAL_SEQ_GAP = 100
/** An older draft may have been planned for another fleet size. */
const FRESH_DRAFT_MS = 10 * MINUTE
/** Settings that have rows of their own. */
const approvalSetting = /^(?:votes|attest|ext\b)/

export function releaseLines(
  out: Output,
  draft: Draft,
  review: ReleaseReview,
  nowMs: number
): readonly string[] {
  const { release, artifacts } = review
  const matches = artifacts.flatMap(({ artifact, ownBuild }) => {
    const core = isPrivate(release) ? 'matches' : `and core key ${out.id(artifact.tree.key)} match`
    const ids = `${out.id(artifact.treeDigest)} ${core}`
    return ownBuild === null ? [] : [`digest of ${escapeText(ownBuild)} ${ids} the release`]
  })
  const source = release.source === null ? [] : sourceLines(out, release.source, review.recipe)
  const rows = [
    ...headRows(out, draft, review, nowMs),
    ...source.map((line, i) =>
      main(i === 0 ? 'source' : '', line.replace(/^(?:source | {2})/, ''))
    ),
    ...artifacts.flatMap((artifact) => artifactRows(out, review, artifact)),
    ...(isPrivate(release) ? [main('private', 'encrypted for signers and enrolled nodes')] : []),
    ...planRows(review),
    ...approvalRows(out, review),
    ...orderWarnings(out, review),
    ...extLines(release.ext, privacyTag, inServiceTag).map(warning),
    ...extLines(unknownInPolicy(release.policy.ext)).map(warning)
  ]
  return [...matches, ...formatRows(rows, out.options.long)]
}

function nameOf(out: Output, { id, body }: Pick<KnownRelease, 'id' | 'body'>): string {
  return body.label === '' ? out.id(id) : `${out.id(id)} "${escapeText(body.label)}"`
}

function headRows(out: Output, draft: Draft, review: ReleaseReview, nowMs: number): readonly Row[] {
  const { release, last, artifacts } = review
  const { channel, kind, epoch, seq, head, notes } = release
  const app = artifacts.find(({ otaJson }) => otaJson !== null)?.otaJson?.name
  const subject = nameOf(out, { id: draft.id, body: release })
  const ageMs = nowMs - head.issuedMs
  const facts = [
    `${subject}${app === undefined ? '' : ` of ${escapeText(app)}`} on ${channel}`,
    ...(kind === 'code' ? [] : [`kind ${kind}`]),
    last === null ? 'no earlier release is known here' : `after ${nameOf(out, last)}`,
    ...(ageMs < FRESH_DRAFT_MS ? [] : [`drafted ${formatAge(ageMs)}`])
  ]
  return [
    main('release', facts.join(', ')),
    detail('', `kind ${kind}, epoch ${epoch} seq ${seq}, trust ${head.trustVersion}`),
    ...(notes === '' ? [] : [main('notes', `"${escapeText(notes)}"`)])
  ]
}

function orderWarnings(out: Output, { release, last }: ReleaseReview): readonly Row[] {
  const { supersedes, fixes, floor, epoch, seq } = release
  const lastSeq = last?.body.epoch === epoch ? last.body.seq : null
  const texts = [
    supersedes && `supersedes ${out.id(supersedes)}: ends its rollout`,
    fixes && `fixes ${out.id(fixes)}: ends its rollout, and its nodes upgrade first`,
    floor.tag === 'self' && 'floor self: no node goes below this release',
    floor.tag === 'release' && `floor ${out.id(floor.id)}: no node goes below it`,
    last !== null && lastSeq === null && `epoch ${epoch}, was ${last.body.epoch}`,
    lastSeq !== null && seq - lastSeq > MAX_USUAL_SEQ_GAP && `seq jumps from ${lastSeq} to ${seq}`
  ]
  return texts.filter((text) => typeof text === 'string').map(warning)
}

function artifactRows(out: Output, review: ReleaseReview, own: ArtifactReview): readonly Row[] {
  const { artifact, ownBuild } = own
  const { platform, component, tree, patch } = artifact
  const name = escapeText(component === '' ? platform : `${component} for ${platform}`)
  const patches = patch === null ? 'no patches' : `patches ${out.id(patch.key)}`
  const isOtherBuilt = ownBuild === null && review.artifacts.some((one) => one.ownBuild !== null)
  const before = matchingArtifact(review.last, artifact)
  const isUsual = review.artifacts.length === 1 && before?.platform === platform
  return [
    (isUsual ? detail : main)('platform', name),
    detail('', `tree ${out.id(artifact.treeDigest)}, core ${out.id(tree.key)}, ${patches}`),
    ...fileRows(own, out.options.long),
    ...appRows(own, review.release.kind),
    ...downloadRows(out, review, own),
    ...(isOtherBuilt ? [warning(`${name} was not built here: its files are unverified`)] : [])
  ]
}

/** Signers need not rebuild patches: nodes verify the result against the tree digest. */
function downloadRows(out: Output, { last }: ReleaseReview, own: ArtifactReview): readonly Row[] {
  const { artifact, downloads } = own
  if (downloads === null) return [main('download', `at most ${formatSize(artifact.tree.bytes)}`)]
  const before = matchingArtifact(last, artifact)
  const { firstInstall, updates } = downloadData(artifact, downloads)
  const update =
    updates.find(({ treeDigest }) => before && equal(treeDigest, before.treeDigest)) ?? updates[0]
  const first = `${formatSize(firstInstall.bytes)} for a new node`
  const from = update?.label ? `"${escapeText(update.label)}"` : 'an earlier release'
  return [
    main('download', update ? `${formatSize(update.bytes)} from ${from}, ${first}` : first),
    ...downloadLines(out, artifact, downloads).map((line) => detail('', line))
  ]
}

function planRows({ release, last, artifacts }: ReleaseReview): readonly Row[] {
  const { policy } = release
  const otaJsons = artifacts.flatMap(({ otaJson }) => otaJson ?? [])
  const { preset, custom } = reviewPlan(policy, otaJsons[0] ?? null)
  const changes = last === null ? [] : diffPlans(last.body.policy, policy)
  return [
    main('plan', `${preset}${custom.length > 0 ? ', modified' : ''}: ${planSentence(policy)}`),
    ...changes.map((change) => detail('', changeText(formatPolicyChange(change)))),
    ...(isFastPlan(policy)
      ? [warning('plan fast catches only failures that show within seconds')]
      : []),
    ...planOverrides(policy, otaJsons).map(warning),
    ...custom
      .filter(({ path }) => !approvalSetting.test(path))
      .map((change) => warning(`plan ${changeText(formatPolicyChange(change), 'instead of')}`)),
    ...(last === null ? [] : droppedSettings(last.body, custom, otaJsons[0] ?? null))
  ]
}

/** Forgetting `--plan FILE` drops its windows, selector and approvals. */
function droppedSettings(
  { policy }: Release,
  custom: readonly { readonly path: string }[],
  otaJson: OtaJson | null
): readonly Row[] {
  const kept = new Set(custom.map(({ path }) => path))
  const dropped = reviewPlan(policy, otaJson)
    .custom.filter(({ path }) => !kept.has(path))
    .map((change) => escapeText(formatPolicyChange(change).path))
  if (dropped.length === 0) return []
  const count = pluralize(dropped.length, 'plan setting')
  return [warning(`drops ${count} of the last release: ${dropped.join(', ')}`)]
}

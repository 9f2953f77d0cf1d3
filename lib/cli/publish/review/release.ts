/** Formats a release review: what changes, what will run, the download and the plan. */
import { equal } from '../../../core/base/bytes.ts'
import { pluralize, escapeText } from '../../../core/base/format-text.ts'
import { formatDuration } from '../../../core/base/quantities.ts'
import { MINUTE, formatSize, PPM, DAY, HOUR, SECOND } from '../../../core/base/units.ts'
import type { KnownRelease } from '../../../core/trust/state/known-statement.ts'
import { toShortZ32 } from '../../../core/trust/z32.ts'
import type { Draft } from '../../../publisher/drafts/request.ts'
import { diffPlans, planOverrides, reviewPlan } from '../../../publisher/review/plan-review.ts'
import { matchingArtifact } from '../../../publisher/pack/previous-release.ts'
import {
  listHooks,
  type ArtifactReview,
  type ReleaseReview
} from '../../../publisher/review/review.ts'
import { firstStageOf } from '../../../core/records/authority/pace-extension.ts'
import type { Release } from '../../../core/records/authority/release.ts'
import { unknownInPolicy } from '../../../core/records/authority/statement-body.ts'
import { olderBuildersWarning } from '../../../publisher/pack/older-nodes.ts'
import { describeHandover } from '../../../core/records/ota-json/own-files.ts'
import type { OtaJson } from '../../../core/records/ota-json/types.ts'
import { isPrivate, privacyTag } from '../../../core/records/authority/privacy.ts'
import {
  inServiceTag,
  reportersTag,
  requirementsOf,
  requirementsTag
} from '../../../core/records/authority/release-extensions.ts'
import { dataFormatTag } from '../../../core/records/authority/data-format.ts'
import type { Difference, FileChanges, FileLine } from '../../../core/artifact/diff.ts'
import { withoutDefaults } from '../../../publisher/review/default-changes.ts'
import type { ImageReview } from '../../../publisher/review/image-review.ts'
import type { ParamsReview } from '../../../publisher/review/params-review.ts'
import { commandWarnings } from '../../../publisher/pack/command-warnings.ts'
import { activateText, allowActivateFlag } from '../../../core/records/ota-json/activate-section.ts'
import { isDataRelease } from '../../../core/records/ota-json/data-release.ts'
import { missingPermissions } from '../../../core/records/image/isolation.ts'
import { ballotOf, endorserOf } from '../../../core/records/authority/approval-extensions.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import { isInstalledPath } from '../../../publisher/pack/image-tree-paths.ts'
import type { Output } from '../../shared/output.ts'
import { downloadData, downloadLines } from '../output/pack.ts'
import { releaseName } from '../../../publisher/release/select.ts'
import { firstReleaseSentence, planSentence } from '../output/plan.ts'
import { continuityWarnings, nameOf, orderWarnings } from './succession.ts'
import { sourceLines } from './source.ts'
import { draftAge, extLines } from './trust.ts'
import { planRules } from '../../../core/evidence/modes.ts'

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
    ...source.map((line, i) => main(i === 0 ? 'source' : '', i === 0 ? line : line.slice(2))),
    ...artifacts.flatMap((artifact) => artifactRows(out, review, artifact)),
    ...(isPrivate(release) ? [detail('private', 'encrypted for signers and enrolled nodes')] : []),
    ...planRows(review),
    ...approvalRows(out, review),
    ...installerRows(review),
    ...orderWarnings(out, review).map(warning),
    ...continuityWarnings(out, review).map(warning),
    ...extLines(
      release.ext,
      privacyTag,
      inServiceTag,
      reportersTag,
      dataFormatTag,
      requirementsTag
    ).map(warning),
    ...extLines(unknownInPolicy(release.policy.ext)).map(warning)
  ]
  return [...matches, ...formatRows(rows, out.options.long)]
}

function headRows(out: Output, draft: Draft, review: ReleaseReview, nowMs: number): readonly Row[] {
  const { release, previous, last, artifacts } = review
  const { channel, kind, epoch, seq, head, notes } = release
  const app = artifacts.find(({ otaJson }) => otaJson !== null)?.otaJson?.name
  const subject = nameOf(out, { id: draft.id, body: release })
  const facts = [
    `${subject}${app === undefined ? '' : ` of ${escapeText(app)}`} on ${channel}`,
    ...(kind === 'code' ? [] : [`kind ${kind}`]),
    previous === null ? 'no earlier release is known here' : `after ${nameOf(out, previous)}`,
    ...draftAge(head, nowMs)
  ]
  return [
    main('release', facts.join(', ')),
    ...(last === null || last === previous
      ? []
      : [main('', `compared with ${nameOf(out, last)}, which is in service`)]),
    detail('', `kind ${kind}, epoch ${epoch} seq ${seq}, trust ${head.trustVersion}`),
    ...(notes === '' ? [] : [main('notes', `"${escapeText(notes)}"`)])
  ]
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
    ...appRows(own, review.release, out.options.long),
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
    updates.find(({ treeDigest }) => before && equal(treeDigest, before.treeDigest)) ??
    (last && updates[0])
  const first = `${formatSize(firstInstall.bytes)} for a new node`
  const from = update?.label ? `"${escapeText(update.label)}"` : 'an earlier release'
  return [
    main('download', update ? `${formatSize(update.bytes)} from ${from}, ${first}` : first),
    ...downloadLines(out, artifact, downloads).map((line) => detail('', line))
  ]
}

function planRows(review: ReleaseReview): readonly Row[] {
  const { release, previous, last, artifacts, followers, groups, awaited } = review
  const { policy } = release
  const otaJsons = artifacts.flatMap(({ otaJson }) => otaJson ?? [])
  const { preset, custom } = reviewPlan(policy, otaJsons[0] ?? null)
  const changes = last === null ? [] : diffPlans(last.body.policy, policy)
  const isFirst = previous === null && last === null && release.seq === 1
  const sentence = isFirst
    ? firstReleaseSentence(policy)
    : planSentence(policy, artifacts[0]?.pace, review.network)
  return [
    main('plan', `${preset}${custom.length > 0 ? ', modified' : ''}: ${sentence}`),
    ...(isFirst ? [] : firstStageRows(review)),
    ...(awaited ? [main('', queueText(awaited))] : []),
    ...(groups?.isBlocked ? [main('', 'counted from when enough members are available')] : []),
    ...(artifacts[0]?.delays ?? []).map((line) => main('', escapeText(line))),
    ...changes.map((change) => detail('', changeText(formatPolicyChange(change)))),
    ...(groups?.lines ?? []).map((line, i) => main(i === 0 ? 'group' : '', line)),
    ...(followers?.text ? [main('followers', followers.text)] : []),
    ...(followers?.warnings ?? []).map(warning),
    ...(planRules(policy).isFast
      ? [warning('plan fast catches only failures that show within seconds')]
      : []),
    ...planOverrides(policy, otaJsons).map(warning),
    ...(groups?.warnings ?? []).map(warning),
    ...custom
      .filter(({ path }) => !approvalSetting.test(path))
      .map((change) => warning(`plan ${changeText(formatPolicyChange(change), 'instead of')}`)),
    ...(previous === null ? [] : droppedSettings(previous.body, custom, otaJsons[0] ?? null))
  ]
}

function queueText(awaited: KnownRelease): string {
  return `it starts only after the rollout of ${releaseName(awaited)} has ended; --supersedes ${toShortZ32(awaited.id)} would end that`
}

function firstStageRows({ release: { policy } }: ReleaseReview): readonly Row[] {
  const leastMs = firstStageOf(policy)
  if (leastMs === 0) return []
  const text = `the first stage is observed for at least ${formatDuration(leastMs)} before any other node starts; --plan auto is quicker`
  return [main('', text)]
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

/** What a release will run, according to its `ota.json` and parameters. */
function appRows(
  review: ArtifactReview,
  { kind, policy, source }: Release,
  isLong: boolean
): readonly Row[] {
  const { otaJson, image, changes, params, stateFaults, isComparedOtaJson } = review
  if (otaJson === null) return []
  const { start, state, network, listen, env, requires, persist, assets = [] } = otaJson
  const { scheduleLines = [], warnings = [] } = review.processes ?? {}
  // After a comparison, the warnings show any change to these.
  const setting = isComparedOtaJson ? detail : main
  const list = (label: string, items: readonly string[]): readonly Row[] =>
    items.length === 0 ? [] : [setting(label, items.map(escapeText).join(', '))]
  const ports = listen.map(({ host, port }) => `${escapeText(host)}:${port}`).join(', ')
  const variables = [...env].map(([name, value]) => `${name}=${value}`)
  const handover = describeHandover(otaJson, image?.settings.volumes ?? [])
  const assetFolders = assets.map(({ url, folder }) => `${folder} at ${url}/`)
  const command =
    (image?.settings.argv ?? start).map(escapeText).join(' ') +
    (ports === '' ? '' : `, serving ${ports}`)
  return [
    ...(isDataRelease(otaJson)
      ? dataRows(otaJson, planRules(policy).isIntermittent)
      : [main('runs', command)]),
    ...(image === null ? [] : [...imageRows(image), ...exposureRows(otaJson)]),
    ...listHooks(otaJson).map((hook, i) => main(i === 0 ? 'hooks' : '', escapeText(hook))),
    ...scheduleLines.map((line, i) => main(i === 0 ? 'schedule' : '', escapeText(line))),
    ...(review.judging ?? []).map((line, i) => main(i === 0 ? 'judged' : '', escapeText(line))),
    ...list('env', variables),
    ...list('egress', network.expect),
    ...list('requires', [requires.node, ...requires.os, ...requires.arch].filter(Boolean)),
    ...(handover === null ? [] : [main('handover', escapeText(handover))]),
    ...(review.pause ? [main('pause', review.pause)] : []),
    ...stateRows(otaJson, isLong),
    ...list('persists', [...(persist?.folders ?? []), ...(persist?.files ?? [])]),
    ...list('writable', otaJson.writable ?? []),
    ...list('assets', assetFolders),
    ...(params === null ? [] : paramsRows(params, kind === 'params' && otaJson.level === 2)),
    ...list('retires', state.retired),
    ...(source !== null && otaJson.handover.sharedFolders ? [warning(olderBuildersWarning)] : []),
    ...(state.lossOk ? [warning('a rollback may lose state')] : []),
    ...otaJsonWarnings(isLong ? changes : withoutDefaults(changes, otaJson)),
    ...[...warnings, ...commandWarnings(otaJson), ...review.assetWarnings].map((text) =>
      warning(escapeText(text))
    ),
    ...stateFaults.map((text) =>
      warning(`nodes cannot upgrade from the last release: ${escapeText(text)}`)
    )
  ]
}

function imageRows({ settings, changes }: ImageReview): readonly Row[] {
  const { user, workdir, volumes, env } = settings
  const kept = volumes.length === 0 ? 'no volumes' : `volumes ${volumes.join(', ')}`
  const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`)
  return [
    main('image', escapeText(`a container as ${user || 'root'} in ${workdir}, with ${kept}`)),
    ...(variables.length === 0
      ? []
      : [(changes === null ? main : detail)('', escapeText(variables.join(', ')))]),
    ...(changes ?? []).map((change) => main('', changeText(change)))
  ]
}

function exposureRows({ image, listen }: OtaJson): readonly Row[] {
  if (!image?.isolation) {
    const exposure =
      listen[0]?.containerPort === undefined
        ? "shares the host's network: every port that it opens is open on the host, and it reaches"
        : 'reaches'
    const remedy =
      'to prevent that, set "isolated": true in "image", and list what it needs in "hostPorts"'
    return [
      warning(
        `the container ${exposure} every service on the host's loopback interface as a local client; ${remedy}`
      )
    ]
  }
  const { hostPorts } = image.isolation
  const ports = hostPorts.length === 0 ? 'no port' : `port ${hostPorts.join(', ')}`
  const needed = missingPermissions(image.isolation, [])
  const line = `allowContainer = ${escapeText(JSON.stringify(needed))}`
  return [
    main('', `it has its own network, and reaches ${ports} of the host's loopback interface`),
    ...(needed.length === 0
      ? []
      : [warning(`only nodes with ${line} under [app] run this container`)])
  ]
}

function dataRows({ activate, health }: OtaJson, isForPrograms: boolean): readonly Row[] {
  if (activate === undefined && isForPrograms)
    return [main('runs', 'in the programs that update themselves from it')]
  if (activate === undefined)
    return [main('runs', 'nothing: this is a data release, or a program that updates itself')]
  const user = activate.privileged ? "with the node's privileges, usually root" : 'as the app user'
  const flag = escapeText(allowActivateFlag(activateText(activate.run)))
  return [
    main('runs', `only its hooks: this is a data release, activated ${user}`),
    ...(activate.privileged ? [main('', `a node with an app user needs ${flag}`)] : []),
    ...(health.probe.tag === 'alive'
      ? [main('', 'it has no health probe, so nodes cannot tell if the service fails')]
      : [])
  ]
}

/** A removed process takes one row. A new one takes no row for its command and schedule, which are above. */
function otaJsonWarnings(changes: readonly Difference[]): readonly Row[] {
  return changes.flatMap((change) => {
    const [, name, field = ''] = /^processes\.([^.]+)\.(.+)/.exec(change.path) ?? []
    const named = name && changes.find(({ path }) => path === `processes.${name}.name`)
    if (!named) return change.path === 'version' ? [] : otaJsonWarning(change)
    const isNew = named.to === name
    if (change === named) {
      const risk = isNew ? '' : '; a node that runs nothing else would halt this release'
      return warning(
        `ota.json ${isNew ? 'adds' : 'removes'} the process ${escapeText(name)}${risk}`
      )
    }
    return isNew && !/^(?:start$|schedule\.)/.test(field) ? otaJsonWarning(change) : []
  })
}

function otaJsonWarning(change: Difference): Row {
  const { path, from, to } = change
  if (path === 'name')
    return warning(`"${escapeText(to)}" replaces the app "${escapeText(from)}" on every node`)
  const named = { ...change, path: path.replace(/\.tag$/, '').replace(/\.initial$/, '.default') }
  const text = path.startsWith('env.') ? changeText(change) : changeText(formatPolicyChange(named))
  return warning(`ota.json ${text}`)
}

/** Only a level 2 app takes new values while it runs, and only from a `params` release. */
function paramsRows({ named, changes, restart }: ParamsReview, isLive: boolean): readonly Row[] {
  const unset = 'not set: nodes use the defaults'
  if (changes.length === 0)
    return [named ? detail('params', 'as in the last release') : main('params', unset)]
  const parts = typeof restart === 'string' ? restart : restart.map(escapeText).join(', ')
  return [
    ...changes.map((change, i) => main(i === 0 ? 'params' : '', changeText(change))),
    main('', `these changes restart ${isLive && parts !== 'all' ? parts : 'the whole app'}`),
    ...(named ? [] : [main('', unset)])
  ]
}

/** An app that manages its own data and numbers no schema leaves the signer nothing to check. */
function stateRows({ state, migrate }: OtaJson, isLong: boolean): readonly Row[] {
  const { schema, from, downTo } = state
  if (state.class === 'none') return []
  const parts = schema > 0 || isLong ? [`schema ${schema}`] : []
  if (from.length > 0) parts.push(`from ${from.join(' ')}`)
  if (state.oneWay === true) parts.push('one-way')
  if (downTo.length > 0) parts.push(`back to ${downTo.join(' ')}`)
  if (migrate !== null) parts.push('with a migration program')
  else if (isLong) parts.push('no migration program')
  if (state.class === 'external' && parts.length === 0) return []
  return [main('state', [state.class, ...parts].join(', '))]
}

/** A co-signer may have only the statement, and packs that differ have it only in `ota.json`. */
function installerRows({ release, artifacts }: ReleaseReview): readonly Row[] {
  const stated = [requirementsOf(release), ...artifacts.map(({ otaJson }) => otaJson?.requires)]
  const versions = [...new Set(stated.map((one) => one?.installer ?? ''))].filter(Boolean)
  if (versions.length === 0) return []
  const least = escapeText(versions.join(' or '))
  return [main('installer', `${least} or newer; other installations keep their version`)]
}

/** Describes the shadow runs, attestations, votes, endorsement and draw a release requires. */
function approvalRows(out: Output, review: ReleaseReview): readonly Row[] {
  const { release, attest, drawSigners, canDraw } = review
  const { policy } = release
  const organisations = pluralize(attest ?? policy.approvals.attest, 'organisation')
  const { daemon } = policy.targeting.requires
  const needs = [
    ...(daemon === '' || (review.areNodesNewEnough === true && !out.options.long)
      ? []
      : [`Upswell ${escapeText(daemon)} or newer; older nodes keep their release`]),
    ...((attest ?? policy.approvals.attest) > 0 ? [`attestations from ${organisations}`] : []),
    ...(attest === null ? ['attestations: required number unknown without the trust'] : []),
    ...voteLines(release),
    ...endorseLines(out, policy.ext)
  ]
  const steerable = 'order can be steered by the drafter: no draw signer is named'
  const unordered = canDraw ? warning(steerable) : detail('order', 'no draw signer is named')
  const drawn = `drawn by ${drawSigners.map(escapeText).join(', ')}: draw ${release.drawNumber}`
  return [
    detail('shadow', shadowLine(policy)),
    ...needs.map((text, i) => main(i === 0 ? 'needs' : '', text)),
    drawSigners.length > 0 ? main('order', drawn) : unordered
  ]
}

function shadowLine(policy: Release['policy']): string {
  const { approvals } = policy
  const { isImmediate, hasStages } = planRules(policy)
  if (isImmediate && approvals.shadow !== 'require') return 'only where it is required'
  const { shadow, minShadows, shadowFailuresToHalt, shadowWaitMs } = approvals
  if (shadow === 'off') return 'no, nodes use their own setting'
  if (!hasStages) {
    return shadow === 'require'
      ? 'required on each node before it upgrades'
      : 'on each node before it upgrades, where supported'
  }
  const fallback =
    shadow === 'require'
      ? 'the rollout waits for at least one result'
      : `with no result after ${formatDuration(shadowWaitMs)}, a single node upgrades unchecked`
  const subject = `the first ${minShadows} capable nodes test it before any cutover`
  return `${subject}; ${pluralize(shadowFailuresToHalt, 'failure')} halt it; ${fallback}`
}

function voteLines({ policy, head }: Pick<Release, 'policy' | 'head'>): readonly string[] {
  const { votesNeedPpm, votesAgainstPpm, votesWithinMs } = policy.approvals
  if (votesNeedPpm === 0) return []
  const ballot = ballotOf(policy.ext)
  const { turnoutPpm, weight } =
    typeof ballot === 'string' ? { turnoutPpm: 0, weight: policy.plan.nodes } : ballot
  const turnout = turnoutPpm === 0 ? '' : `, ${percent(turnoutPpm)} of a weight of ${weight} voting`
  const veto =
    votesAgainstPpm === 0 ? '' : `; rejected if ${percent(votesAgainstPpm)} of ${weight} vote no`
  const until = formatTime(head.issuedMs + votesWithinMs)
  return [`operator votes: ${percent(votesNeedPpm)} yes${turnout}${veto}; until ${until}`]
}

function endorseLines(out: Output, ext: Release['ext']): readonly string[] {
  const endorser = endorserOf(ext)
  if (endorser === 'none') return []
  if (endorser === 'unreadable')
    return ['endorsement: unreadable endorser, so nodes will not install it']
  const subject = `"${escapeText(endorser.name)}" ${out.id(endorser.key)}`
  return [`endorsement: ${subject} must endorse it, in addition to the signers`]
}

function percent(ppm: number): string {
  return `${Math.round((ppm / PPM) * 10_000) / 100} %`
}

const FILES_SHOWN = 6
const FOLDERS_SHOWN = 4

interface Change {
  readonly sign: '+' | '-' | '~'
  readonly file: FileLine
  readonly was?: FileLine
}

/** The file changes in a release review. */
function fileRows(
  { artifact, files, image, isUncompared }: ArtifactReview,
  isLong: boolean
): Row[] {
  const count = image?.count ?? artifact.entries
  const total = `${pluralize(count, 'file')} (${formatSize(artifact.bytes)})`
  if (files === null) {
    return [
      main('files', total),
      warning(
        'the files are not on this machine: to see them and what will run, review or sign it with --build DIR'
      )
    ]
  }
  const changes = listChanges(files)
  const isAllNew = files.added.length === count && files.removed.length === 0
  const shown = isLong || changes.length <= FILES_SHOWN + 1 ? changes : mostNotable(changes)
  const rest = shown === changes ? [] : changes.filter((change) => !shown.includes(change))
  return [
    main('files', isAllNew ? `${total}, all new` : `${countsText(files)}, of ${total}`),
    ...shown.map((change) => main('', changeLine(change))),
    ...(rest.length === 0 ? [] : [main('', restLine(rest))]),
    ...(isUncompared ? [warning("the last release's files are not here to compare with")] : [])
  ]
}

function listChanges({ added, removed, changed }: FileChanges): readonly Change[] {
  return [
    ...added.map((file): Change => ({ sign: '+', file })),
    ...removed.map((file): Change => ({ sign: '-', file })),
    ...changed.map(({ was, now }): Change => ({ sign: '~', file: now, was }))
  ]
}

function countsText({ added, removed, changed }: FileChanges): string {
  const counts = Object.entries({ added, removed, changed }).filter(([, { length }]) => length > 0)
  return counts.map(([name, { length }]) => `${length} ${name}`).join(', ') || 'none changed'
}

/** The app's own files before its dependencies; then programs and links, and short paths. */
function mostNotable(changes: readonly Change[]): readonly Change[] {
  const rank = ({ sign, file: { path, note } }: Change): number =>
    (/(?:^|\/)(?:node_modules|vendor|site-packages)\//.test(path) || isSystemFile(path)
      ? 2_000
      : 0) +
    (note === '' || sign === '-' ? 1_000 : 0) +
    path.split('/').length
  const ranked = changes.map((change) => ({ change, rank: rank(change) }))
  const first = ranked.toSorted((a, b) => a.rank - b.rank).slice(0, FILES_SHOWN)
  const chosen = new Set(first.map(({ change }) => change))
  return changes.filter((change) => chosen.has(change))
}

/** Only the paths of an image are absolute. */
function isSystemFile(path: string): boolean {
  return (
    /^\/(?:etc|var|run|tmp|root|s?bin|lib[^/]*)(?:\/|$)/.test(path) ||
    (path.startsWith('/') && isInstalledPath(path))
  )
}

function changeLine({ sign, file, was }: Change): string {
  const size = file.bytes === 0 && file.note !== '' ? '' : formatSize(file.bytes)
  const facts = [
    escapeText(file.note),
    was === undefined || was.note === file.note
      ? ''
      : `was ${escapeText(was.note || 'a plain file')}`,
    size,
    was === undefined || formatSize(was.bytes) === formatSize(file.bytes)
      ? ''
      : `was ${formatSize(was.bytes)}`
  ]
  return `${sign} ${escapeText(file.path)}  ${facts.filter(Boolean).join(', ')}`
}

function restLine(rest: readonly Change[]): string {
  const counts = new Map<string, number>()
  for (const { file } of rest) {
    const folder =
      file.path.slice(0, file.path.indexOf('/', 1) + 1) || (file.path.startsWith('/') ? '/' : './')
    counts.set(folder, (counts.get(folder) ?? 0) + 1)
  }
  const folders = [...counts]
    .toSorted(([, a], [, b]) => b - a)
    .map(([folder, count]) => `${count} in ${escapeText(folder)}`)
  const places =
    folders.length > FOLDERS_SHOWN ? [...folders.slice(0, FOLDERS_SHOWN), '…'] : folders
  return `and ${rest.length} more (${places.join(', ')}): --long lists them`
}

const units: readonly (readonly [number, string])[] = [
  [DAY, 'd'],
  [HOUR, 'h'],
  [MINUTE, 'm'],
  [SECOND, 's']
]

/** Converts a change from milliseconds and ppm to plan-file units, without rounding. */
function formatPolicyChange({ path, from, to }: Difference): Difference {
  const [, name = path, unit = ''] = /^(.*?)(AtMs|Ms|Ppm)$/.exec(path) ?? []
  const format =
    unit === 'AtMs' ? timeText : unit === 'Ms' ? durationText : unit === 'Ppm' ? shareText : null
  if (format === null) return { path, from, to }
  const formatNumbers = (text: string) =>
    text.replaceAll(/\b\d+\b/g, (digits) => format(Number(digits)))
  return { path: name, from: formatNumbers(from), to: formatNumbers(to) }
}

function timeText(ms: number): string {
  return ms === 0 ? 'none' : formatTime(ms)
}

function durationText(ms: number): string {
  const [unit, name] = units.find(([unitMs]) => ms > 0 && ms % unitMs === 0) ?? [1, 'ms']
  return ms === 0 ? '0' : `${ms / unit}${name}`
}

function shareText(ppm: number): string {
  return `${ppm / 10_000}%`
}

interface Row {
  /** A `detail` is shown only with `--long`. */
  readonly level: 'main' | 'detail' | 'warning'
  /** Empty to continue the row above. */
  readonly label: string
  readonly text: string
}

const LABEL_WIDTH = 10

const main = (label: string, text: string): Row => ({ level: 'main', label, text })
const detail = (label: string, text: string): Row => ({ level: 'detail', label, text })
const warning = (text: string): Row => ({ level: 'warning', label: '', text })

/** The rows of a release review. Warnings come last, next to the prompt. */
function formatRows(rows: readonly Row[], isLong: boolean): readonly string[] {
  const shown = rows.filter(({ level }) => level === 'main' || (isLong && level === 'detail'))
  const warnings = rows.filter(({ level }) => level === 'warning')
  return [
    ...shown.map(({ label, text }) => `${label.padEnd(LABEL_WIDTH - 1)} ${text}`),
    ...new Set(warnings.map(({ text }) => `! ${text}`))
  ]
}

function changeText({ path, from, to }: Difference, before = 'was'): string {
  return `${escapeText(path)}: ${escapeText(to)}, ${before} ${escapeText(from)}`
}

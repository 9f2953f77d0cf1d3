/** Chooses the files and the plan of a rollback. */
import { toHex } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { formatAge } from '../../core/base/quantities.ts'
import { planRules } from '../../core/evidence/modes.ts'
import type { Artifact } from '../../core/records/authority/release.ts'
import { stateIncompatibilities } from '../../core/records/ota-json/state-compatibility.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import type { Preset } from '../../core/rollout/plan/presets.ts'
import { refusals } from '../../core/trust/queries/release-permission.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { admittedReleases, compareOrder } from '../../core/trust/state/release-order.ts'
import { toShortZ32, toZ32 } from '../../core/trust/z32.ts'
import type { Operation } from '../context.ts'
import { RolloutObserver } from '../fleet/rollout-observer.ts'
import { recordFailures } from '../guards/failed-releases.ts'
import { readFailure } from '../home/failure-records.ts'
import { rememberedInstallations, type ChannelCount } from '../members/fleet-size.ts'
import type { PeerSession } from '../network/peer-session.ts'
import {
  findObjection,
  fleetHistory,
  releaseName,
  selectRollback,
  whyRollbackIsStaged,
  type ReleaseHistory
} from '../release/select.ts'
import { countChannel, onlineNodes } from '../release/sync-fleet.ts'
import { namesOn, type KnownFleet } from '../review/one-way.ts'
import { replacedOtaJson, type ChannelSettings } from './channel-defaults.ts'
import type { ReleaseContent } from './propose.ts'
import { publishedContent } from './published-trees.ts'

export interface RollbackRequest {
  readonly settings: ChannelSettings
  /** The release to return to. Null is the one that was in service before. */
  readonly to: string | null
  /** Publishes a release even if aborts have taken the nodes back. */
  readonly again?: boolean
}

export type PlannedRollback = { readonly current: KnownRelease; readonly target: KnownRelease } & (
  | {
      /** `published`: `current` is this rollback. `returned`: an abort has done its work. */
      readonly tag: 'published' | 'returned'
      readonly text: string
    }
  | {
      readonly tag: 'due'
      readonly artifacts: readonly Artifact[]
      readonly count: ChannelCount | null
      readonly settings: ChannelSettings
      /** Restores the files, which is the slow part. */
      readonly prepare: () => Promise<ReleaseContent>
    }
)

/** Throws `HALTED` for a release that has failed, unless the settings have `force`. */
export async function planRollback(
  operation: Operation,
  session: PeerSession,
  { settings: given, to, again = false }: RollbackRequest
): Promise<PlannedRollback> {
  const { out } = operation
  const { channel, force = false } = given
  const { count, history } = await syncHistory(operation, session, channel)
  const { current, target, ended } = selectRollback(history, channel, to)
  if (target === current)
    return { tag: 'published', current, target, text: `${channel} is already rolled back` }
  if (to === null && !again && hasReturned(session, target)) {
    const text = `${releaseName(current)} is aborted, and the nodes are back on ${releaseName(target)}`
    return { tag: 'returned', current, target, text }
  }
  out.note(`rolling ${channel} back from ${releaseName(current)} to ${releaseName(target)}`)
  if (!force) refuseObjection(history, target)
  if (history.wasServed(target) !== true && target.body.seq > 1)
    out.warn(`as far as this home knows, no node has run ${releaseName(target)} in service`)
  const staged = whyRollbackIsStaged(history, target, session.publisher.clock.wallMs())
  if (staged !== null && given.plan === null)
    out.note(`the rollback goes in stages, because ${staged}`)
  const settings = {
    ...given,
    plan: given.plan ?? (await rollbackPlan(session, current.body, count)),
    label: given.label ?? target.body.label,
    notes: given.notes || `Rollback of ${labelOf(current)} to ${labelOf(target)}`,
    rollsBack: toZ32(ended.id),
    isImmediate: given.plan === null && staged === null
  }
  const prepare = async (): Promise<ReleaseContent> => {
    const isInstalled = isStillInstalled(history, target, current)
    const content = await publishedContent(operation, session, target, { isInstalled })
    const before = await replacedOtaJson(operation, session, channel, content)
    const { trustState } = session.authority
    const fleet = { trustState, statuses: session.peer.gossip?.names.list() }
    if (before !== null && !force) refuseNewerState(before, content, current, fleet)
    return content
  }
  return { tag: 'due', current, target, artifacts: target.body.artifacts, count, settings, prepare }
}

/** An app shows the notes to its users, who know no ids. */
function labelOf({ id, body }: KnownRelease): string {
  return body.label || toShortZ32(id)
}

/** Nodes keep the files of the release that they ran before the current one. */
function isStillInstalled(
  history: ReleaseHistory,
  target: KnownRelease,
  current: KnownRelease
): boolean {
  const next = { epoch: target.body.epoch, seq: target.body.seq + 1 }
  return compareOrder(next, current.body) === 0 && history.wasServed(target) !== false
}

/** Whether aborts have already taken every node that reports back to `target`. */
function hasReturned(session: PeerSession, target: KnownRelease): boolean {
  const { trustState } = session.authority
  const { channel } = target.body
  const later = admittedReleases(trustState, channel).filter(
    ({ body }) => compareOrder(body, target.body) > 0
  )
  const nodes = onlineNodes(session, channel)
  return (
    later.every(({ id }) => refusals(trustState, id).aborted.length > 0) &&
    nodes.length > 0 &&
    nodes.every(({ release }) => release === toZ32(target.id))
  )
}

async function rollbackPlan(
  { publisher, authority }: PeerSession,
  { policy, channel }: KnownRelease['body'],
  count: ChannelCount | null
): Promise<Preset> {
  const rules = planRules(policy)
  if (rules.isFast) return 'fast'
  const isForApps =
    (count ?? rules).isIntermittent === true ||
    (count === null &&
      (await rememberedInstallations(publisher, authority.trustState, channel)) !== null)
  return isForApps ? 'intermittent' : 'urgent'
}

/** Returns the channel's size, and what peers and this home know of failed releases. */
export async function syncHistory(
  operation: Operation,
  session: PeerSession,
  channel: string
): Promise<{ readonly count: ChannelCount | null; readonly history: ReleaseHistory }> {
  const { publisher, authority, peer } = session
  const count = await countChannel(operation, session, channel)
  const { trustState } = authority
  const observer = new RolloutObserver(publisher, authority, peer)
  if ((peer.gossip?.peers().length ?? 0) === 0)
    operation.out.warn('without peers, it is unknown whether the fleet has halted that release')
  else await recordFailures(publisher, trustState, observer, observer.poll())
  const failures = new Map<string, string>()
  for (const release of trustState.releases) {
    const failure = await readFailure(publisher, trustState, release)
    const hex = toHex(release.id)
    if (failure !== null) {
      const text = failure.result === 'halted' ? 'was halted' : 'failed on every node that tried it'
      failures.set(hex, `${text} (seen ${formatAge(publisher.clock.wallMs() - failure.seenMs)})`)
    }
  }
  const fleet = { trustState, pool: peer.pool, nowMs: publisher.clock.wallMs() }
  const seen = fleetHistory(fleet, peer.isSettled(0))
  const failureOf: ReleaseHistory['failureOf'] = (release) =>
    seen.failureOf(release) ?? failures.get(toHex(release.id)) ?? null
  return { count, history: { ...seen, failureOf } }
}

export function refuseObjection(history: ReleaseHistory, release: KnownRelease): void {
  const objection = findObjection(history, release)
  if (objection === null) return
  throw new OtaError('HALTED', `release ${releaseName(release)} ${objection}`, {
    hint: 'choose another release, or pass --force'
  })
}

/** Nodes would refuse old code that cannot take over their migrated state. */
function refuseNewerState(
  { state }: OtaJson,
  { packs }: ReleaseContent,
  current: KnownRelease,
  fleet: KnownFleet
): void {
  const [problem] = packs.flatMap(({ otaJson }) =>
    stateIncompatibilities({ schema: state.schema, rules: state }, otaJson.state)
  )
  if (problem === undefined) return
  if (state.oneWay === true && packs.some(({ otaJson }) => otaJson.state.schema !== state.schema)) {
    const nodes = `nodes that have started ${releaseName(current)}${namesOn(fleet, current.id)}`
    throw new OtaError(
      'ROLLBACK_REFUSED',
      `${nodes} cannot go back: their data has schema ${state.schema}`,
      {
        hint: `publish a fix that reads it; to keep other nodes from converting theirs, run: ota-publish abort ${toShortZ32(current.id)}`
      }
    )
  }
  const isReversible =
    state.class !== 'snapshot' ||
    state.lossOk ||
    packs.every(({ otaJson }) => [state.schema, ...state.downTo].includes(otaJson.state.schema))
  const purpose = isReversible
    ? 'to roll back the migration too'
    : 'migrated nodes cannot go back without losing data, so publish a fix; to keep other nodes from migrating'
  throw new OtaError(
    'ROLLBACK_REFUSED',
    `the earlier release cannot take over the app's state: ${problem}`,
    { hint: `${purpose}, run: ota-publish abort ${toShortZ32(current.id)}` }
  )
}

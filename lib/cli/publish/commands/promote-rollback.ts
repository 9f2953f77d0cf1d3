/** `promote` and `rollback`: new releases with the files of published ones. */
import { type Preset } from '../../../core/rollout/plan/presets.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import type { KnownRelease } from '../../../core/trust/state/known-statement.ts'
import { refusals } from '../../../core/trust/queries/release-permission.ts'
import { admittedReleases, compareOrder } from '../../../core/trust/state/release-order.ts'
import { OtaError } from '../../../core/base/errors.ts'
import type { OtaJson } from '../../../core/records/ota-json/types.ts'
import type { PeerSession } from '../../../publisher/network/peer-session.ts'
import type { ReleaseContent } from '../../../publisher/operations/propose.ts'
import {
  findObjection,
  releaseName,
  selectPromotion,
  selectRollback,
  whyRollbackIsStaged,
  type ReleaseHistory,
  fleetHistory
} from '../../../publisher/release/select.ts'
import {
  asPending,
  beginRelease,
  draftCandidate,
  onlineNodes,
  publishRelease
} from '../release/publish-release.ts'
import { checkChannel, replacedOtaJson } from '../../../publisher/operations/channel-defaults.ts'
import type { ChannelCount } from '../../../publisher/members/fleet-size.ts'
import { countChannel } from '../../../publisher/release/sync-fleet.ts'
import { draftFromStatement } from '../../../publisher/drafts/request.ts'
import { publishedContent } from '../../../publisher/operations/published-trees.ts'
import { stateIncompatibilities } from '../../../core/records/ota-json/state-compatibility.ts'
import { namesOn, type KnownFleet } from '../../../publisher/review/one-way.ts'
import { formatAge } from '../../../core/base/quantities.ts'
import { readFailure } from '../../../publisher/home/failure-records.ts'
import { recordFailures } from '../../../publisher/guards/failed-releases.ts'
import { refuseForeignBinary } from '../../../publisher/guards/foreign-binary.ts'
import { RolloutObserver } from '../../../publisher/fleet/rollout-observer.ts'
import { toHex } from '../../../core/base/bytes.ts'
import { toShortZ32, toZ32 } from '../../../core/trust/z32.ts'
import type { Policy } from '../../../core/records/authority/policy.ts'
import { planRules } from '../../../core/evidence/modes.ts'

export async function promote(context: CommandContext): Promise<CommandResult> {
  const { flags, args } = context
  const { publisher, settings: given } = await beginRelease(context)
  if (flags.has('to') && flags.has('channel'))
    throw new OtaError('USAGE', '--to and --channel are mutually exclusive')
  const channel = checkChannel(flags.text('to') ?? given.channel)
  return await publishRelease(context, publisher, 'promotion', async (session) => {
    const { count, history } = await syncHistory(context, session, channel)
    const source = selectPromotion(
      session.authority.trustState,
      args[0] ?? '',
      channel,
      history.narrow
    )
    const { artifacts, label, notes } = source.body
    context.out.note(`promoting ${releaseName(source)} from ${source.body.channel} to ${channel}`)
    refuseObjection(context, history, source)
    return await draftCandidate(context, session, {
      artifacts,
      count,
      settings: {
        ...given,
        channel,
        label: given.label ?? label,
        notes: given.notes || notes
      },
      prepare: () =>
        publishedContent(context, session, source, {
          async check(pack, disk) {
            if (!flags.has('force')) await refuseForeignBinary({ ...publisher, disk }, pack)
          }
        })
    })
  })
}

export async function rollback(context: CommandContext): Promise<CommandResult> {
  const { flags, args, out } = context
  const { publisher, settings: given } = await beginRelease(context)
  if (flags.has('to') && args.length > 0)
    throw new OtaError('USAGE', 'name only the release to return to')
  if ((given.fixes ?? given.supersedes) !== null)
    throw new OtaError(
      'USAGE',
      'rollback always ends the current release: omit --fixes and --supersedes'
    )
  const { channel } = given
  return await publishRelease(context, publisher, 'rollback', async (session) => {
    const { count, history } = await syncHistory(context, session, channel)
    const { current, target, ended } = selectRollback(
      history,
      channel,
      flags.text('to') ?? args[0] ?? null
    )
    if (target === current) {
      out.note(`${channel} is already rolled back; to go further, pass --to RELEASE`)
      return asPending(draftFromStatement(current.statement))
    }
    if (
      !flags.has('to') &&
      args.length === 0 &&
      !flags.has('again') &&
      hasReturned(session, target)
    ) {
      const { seq, label } = target.body
      const data = { release: target.id, channel, seq, label, published: false }
      const text = `${releaseName(current)} is aborted, and the nodes are back on ${releaseName(target)}; to go further, pass --to RELEASE`
      return { result: out.conclude('release', data, text) }
    }
    out.note(`rolling ${channel} back from ${releaseName(current)} to ${releaseName(target)}`)
    refuseObjection(context, history, target)
    if (history.wasServed(target) !== true && target.body.seq > 1)
      out.warn(`as far as this home knows, no node has run ${releaseName(target)} in service`)
    const staged = whyRollbackIsStaged(history, target, publisher.clock.wallMs())
    if (staged !== null && given.plan === null)
      out.note(`the rollback goes in stages, because ${staged}`)
    return await draftCandidate(context, session, {
      artifacts: target.body.artifacts,
      count,
      settings: {
        ...given,
        plan: given.plan ?? rollbackPlan(current.body.policy, count),
        label: given.label ?? target.body.label,
        notes: given.notes || `Rollback of ${toShortZ32(current.id)} to ${toShortZ32(target.id)}`,
        rollsBack: toZ32(ended.id),
        isImmediate: given.plan === null && staged === null
      },
      async prepare() {
        const isInstalled = isStillInstalled(history, target, current)
        const content = await publishedContent(context, session, target, { isInstalled })
        const before = await replacedOtaJson(context, session, channel, content)
        const { trustState } = session.authority
        const fleet = { trustState, statuses: session.peer.gossip?.names.list() }
        if (before !== null && !flags.has('force'))
          refuseNewerState(before, content, current, fleet)
        return content
      }
    })
  })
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

function rollbackPlan(current: Policy, count: ChannelCount | null): Preset {
  const rules = planRules(current)
  if (rules.isFast) return 'fast'
  return (count ?? rules).isIntermittent === true ? 'intermittent' : 'urgent'
}

/** Returns the channel's size, and what peers and this home know of failed releases. */
async function syncHistory(
  context: CommandContext,
  session: PeerSession,
  channel: string
): Promise<{ readonly count: ChannelCount | null; readonly history: ReleaseHistory }> {
  const { publisher, authority, peer } = session
  const count = await countChannel(context, session, channel)
  const { trustState } = authority
  const observer = new RolloutObserver(publisher, authority, peer)
  if ((peer.gossip?.peers().length ?? 0) === 0)
    context.out.warn('without peers, it is unknown whether the fleet has halted that release')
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

function refuseObjection(
  { flags }: CommandContext,
  history: ReleaseHistory,
  release: KnownRelease
): void {
  const objection = findObjection(history, release)
  if (objection === null || flags.has('force')) return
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

/** The `pause`, `abort`, `widen`, `resume` and `retire` commands. */
import { isWidenedToAll, refusals } from '../../../core/trust/queries/release-permission.ts'
import { equal, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import type { KnownRelease } from '../../../core/trust/state/known-statement.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import {
  activeBlockers,
  type ControlOptions,
  type ReleaseBlocker,
  type WidenTarget
} from '../../../publisher/drafts/control.ts'
import { draftName } from '../../../publisher/drafts/request.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { escapeText, pluralize } from '../../../core/base/format-text.ts'
import { findByIdPrefix } from '../../../core/trust/z32.ts'
import { formatDuration } from '../../../core/base/quantities.ts'
import type { PublisherHome } from '../../../publisher/trust-store.ts'
import { releaseName } from '../../../publisher/release/select.ts'
import { draftFleetControl, normaliseReason } from '../../../publisher/operations/control.ts'
import { findControlledRelease } from '../../../publisher/release/find-named.ts'
import { publishDecision, type Decision } from '../publish-draft.ts'
import { planInterimBrake } from '../interim-brake.ts'
import { openHome, openSyncedHome } from '../home.ts'
import { syncBeforeDecision } from '../publish-intent.ts'
import { withSyncedView } from '../synced-view.ts'
import { planRules } from '../../../core/evidence/modes.ts'
import type { Pool } from '../../../core/evidence/pool.ts'
import { releaseObjections } from '../../../publisher/network/evidence-sync.ts'
import { abortWithoutRollback } from '../../../publisher/review/one-way.ts'
import { draftRetirement } from '../../../publisher/drafts/retire.ts'
import { readKnownNodes, retentionMs } from '../../../publisher/members/known-nodes.ts'
import { continueDraft } from '../cosigning/continue-draft.ts'

/** Maximum number of stages in a plan. */
const STAGES_MAX = 64

const EFFECTS: Readonly<Record<ControlOptions['action'] | 'all' | 'accept', string>> = {
  all: 'every node upgrades now',
  accept: 'its error output is accepted, as are idle workers, and the rollout starts again',
  pause: 'no node starts it until a quorum resumes it',
  abort: 'the rollout ends and nodes roll back',
  resume: 'the rollout continues, and nodes on which it failed try it again',
  widen: 'the rollout goes on without its current wait'
}

export async function pauseRelease(context: CommandContext): Promise<CommandResult> {
  return await control(context, 'pause')
}

export async function abortRelease(context: CommandContext): Promise<CommandResult> {
  return await control(context, 'abort', { floor: context.flags.text('floor') })
}

/** `widen`: advances a rollout early, or finishes it. The only halt that it lifts is one for error output. */
export async function widenRelease(context: CommandContext): Promise<CommandResult> {
  const text = context.flags.text('to')
  if (context.flags.has('all')) {
    if (text !== null) throw new OtaError('USAGE', '--to and --all are mutually exclusive')
    return await control(context, 'widen', { stage: 'all' })
  }
  if (text === null) return await control(context, 'widen')
  const stage = /^\d+$/.test(text) ? Number(text) : 0
  if (stage < 1 || stage > STAGES_MAX) {
    throw new OtaError('USAGE', `--to must be a stage number, got "${escapeText(text)}"`, {
      hint: 'to see the stages, run: ota-publish watch --once'
    })
  }
  return await control(context, 'widen', { stage })
}

export async function resumeRelease(context: CommandContext): Promise<CommandResult> {
  const other = ['alone', 'seeds'].find((name) => context.flags.has(name))
  if (context.flags.has('wait') && other !== undefined)
    throw new OtaError('USAGE', `--wait and --${other} are mutually exclusive`)
  const lifts = context.flags.list('lift')
  const exclude = context.flags.list('exclude')
  return await control(context, 'resume', { lifts, exclude })
}

/** `retire`: ends a channel, so that it no longer counts towards the limit. */
export async function retireChannel(context: CommandContext): Promise<CommandResult> {
  const { out, flags, args } = context
  const [channel = ''] = args
  const request = { ...syncBeforeDecision(context, 'releases'), needsFleet: true }
  const { publisher, authority, sync } = await openSyncedHome(context, request)
  const nowMs = publisher.clock.wallMs()
  const reason = normaliseReason(flags.text('reason'))
  const fresh = draftRetirement(authority.trustState, channel, { reason, nowMs })
  const draft = await continueDraft(context, { publisher, authority }, fresh)
  const followers = (await readKnownNodes(publisher)).filter(
    (node) => node.channel === channel && nowMs - node.seenMs < retentionMs
  )
  if (followers.length > 0)
    out.warn(`${pluralize(followers.length, 'node')} followed ${channel} in the last week`)
  const text = `${draftName(draft)} retires channel ${channel}: its nodes keep their app, and new ones install nothing`
  return await publishDecision(context, publisher, {
    draft,
    sync,
    file: `retire-${channel}.req`,
    subject: `the retirement of channel ${channel}`,
    result: { tag: 'retire', data: { control: draft.id, channel }, text }
  })
}

interface ControlRequest {
  readonly floor?: string | null
  readonly stage?: WidenTarget
  /** Ids or id prefixes. If empty, the user is prompted for each blocker. */
  readonly lifts?: readonly string[]
  /** Keys or key prefixes. */
  readonly exclude?: readonly string[]
}

async function control(
  context: CommandContext,
  wanted: ControlOptions['action'],
  request: ControlRequest = {}
): Promise<CommandResult> {
  const { out, flags } = context
  const home = await openHome(context)
  const { publisher, authority } = home
  const stop = wanted === 'abort' || wanted === 'pause' ? wanted : null
  const asked = { ...syncBeforeDecision(context, 'releases'), needsFleet: stop === null }
  const found = await withSyncedView(context, home, asked, async (view) => ({
    release: await findControlledRelease(context, home, view, {
      name: context.args[0] ?? '',
      action: wanted
    }),
    pool: view.peer.pool,
    statuses: view.peer.gossip?.names.list() ?? [],
    sync: view.result
  }))
  const { release, pool, sync } = found
  const { trustState } = authority
  const inForce = wanted === 'resume' ? findBlockers(home, pool, release) : null
  const lifts = inForce ? await chooseLifts(context, publisher, inForce, request.lifts ?? []) : []
  const { action, reason, warning, ...fresh } = await draftFleetControl(home, found, {
    ...request,
    action: wanted,
    reason: flags.text('reason'),
    lifts,
    inForce: inForce ?? []
  })
  const draft = await continueDraft(context, home, fresh.draft)
  const lifted = lifts.length === 0 ? '' : `  lifts ${lifts.map((id) => out.id(id)).join(', ')}`
  const { resume: number = 0, stage = 0 } = draft.body.tag === 'control' ? draft.body.control : {}
  const data = { control: draft.id, action, release: release.id, number, stage, lifts }
  const isForAll = action === 'widen' && request.stage === 'all'
  const hasStage = action === 'widen' && !isForAll && planRules(release.body.policy).hasStages
  const to = hasStage ? `  to stage ${stage}` : ''
  const stays =
    action === 'abort' && draft.body.tag === 'control'
      ? abortWithoutRollback({ ...found, trustState }, release, draft.body.control.floor)
      : null
  const effect = stays ?? EFFECTS[isForAll ? 'all' : action === wanted ? action : 'accept']
  const isFinishing = action === 'resume' && isWidenedToAll(trustState, release.id)
  const pace = isFinishing ? `; widen --all still applies, so ${EFFECTS.all}` : ''
  const text = `${draftName(draft)} of release ${out.id(release.id)}${to}${lifted}: ${effect}${pace}`
  if (warning !== null) out.warn(warning)
  return await decideAndWait(context, publisher, release, {
    draft,
    sync,
    file: `${action}-${out.id(release.id)}.req`,
    subject: `the ${action} of ${releaseName(release)}`,
    result: { tag: action, data, text },
    ...(stop && stopDecision(context, home, stop, { ...found, reason }))
  })
}

function stopDecision(
  ...stop: Parameters<typeof planInterimBrake>
): Pick<Decision, 'planBrake' | 'isInForce'> {
  const [{ flags }, { authority }, action, { release }] = stop
  const { paused, aborted } = refusals(authority.trustState, release.id)
  const isInForce = (action === 'abort' ? aborted : paused).length > 0 && !flags.isGiven('floor')
  return { isInForce, planBrake: () => planInterimBrake(...stop) }
}

async function decideAndWait(
  context: CommandContext,
  publisher: PublisherContext,
  release: KnownRelease,
  decision: Decision
): Promise<CommandResult> {
  const result = await publishDecision(context, publisher, decision)
  const { data } = result
  if (!context.flags.isGiven('wait') || context.dryRun || result.code !== undefined) return result
  if (!data.published)
    throw new OtaError(
      'THRESHOLD_NOT_MET',
      'there is nothing to wait for: the resume is not published yet'
    )
  return await (await import('../release/follow-resume.ts')).followResume(context, release, data)
}

function findBlockers(
  home: PublisherHome,
  pool: Pool,
  release: KnownRelease
): readonly ReleaseBlocker[] {
  const objections = releaseObjections(pool, release, home.publisher.clock.wallMs())
  return activeBlockers(home.authority.trustState, release.id, objections)
}

/** Lists the blockers and returns those named or confirmed for lifting. */
async function chooseLifts(
  context: CommandContext,
  publisher: PublisherContext,
  blockers: readonly ReleaseBlocker[],
  named: readonly string[]
): Promise<readonly Bytes[]> {
  const { out } = context
  for (const blocker of blockers) {
    const { id, what, by, reason, untilMs } = blocker
    out.result('in-force', { id, what, by, reason, until: untilMs }, null)
    out.note(`in force: ${formatBlocker(context, publisher, blocker)}`)
  }
  const ids = blockers.map(({ id }) => id)
  if (named.length > 0)
    return withOwnBrakes(
      named.map((arg) => findByIdPrefix(arg, ids, 'active block')),
      blockers
    )
  if (blockers.length === 0) {
    out.note('no active blocks: this resumes after a halt')
    return []
  }
  const lifted: Bytes[] = []
  for (const { id, what } of blockers) {
    if (await context.confirm(`lift ${what} ${out.id(id)}?`)) lifted.push(id)
  }
  if (lifted.length > 0) return lifted
  throw new OtaError('USAGE', 'no block was selected', { hint: 'select one with --lift ID' })
}

/** A pause or an abort may have begun with the brake of one of its signers, which ends with it. */
function withOwnBrakes(
  lifts: readonly Bytes[],
  blockers: readonly ReleaseBlocker[]
): readonly Bytes[] {
  const isLifted = ({ id }: ReleaseBlocker): boolean => lifts.some((lift) => equal(lift, id))
  const stops = blockers.filter(({ what }) => what === 'pause' || what === 'abort').filter(isLifted)
  const brakes = blockers.filter(
    (one) =>
      one.what === 'brake' && !isLifted(one) && stops.some(({ by }) => by.includes(one.by[0] ?? ''))
  )
  return [...lifts, ...brakes.map(({ id }) => id)]
}

function formatBlocker(
  context: CommandContext,
  publisher: PublisherContext,
  { id, what, by, reason, untilMs }: ReleaseBlocker
): string {
  const signers = by.length === 0 ? '' : ` by ${by.map(escapeText).join(', ')}`
  const reasonText = reason === '' ? '' : `  "${escapeText(reason)}"`
  const remainingMs = untilMs === null ? 0 : Math.max(0, untilMs - publisher.clock.wallMs())
  const ends = untilMs === null ? '' : `  ends in ${formatDuration(remainingMs)}`
  return `${context.out.id(id)}  ${what}${signers}${reasonText}${ends}`
}

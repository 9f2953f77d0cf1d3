import { equal } from '../../base/bytes.ts'
import { isAtLeast } from '../../base/parse.ts'
import type { Policy } from '../../records/authority/policy.ts'
import { wireVersions } from '../../records/frames/standing.ts'
import { refusals } from '../../trust/views/permission.ts'
import { standings } from './against.ts'
import { offerFor } from './offer.ts'
import { isChosen, isOwnDelayOver, operatorAnswers, unfitText } from './operator.ts'
import { statusOf, isNewer } from './queue.ts'
import { evidenceToHold } from '../stages/reasons.ts'
import { momentOf, stageByWeight, standstill, type Scene } from '../stages/scene.ts'
import { shadowText } from '../stages/shadow.ts'
import type { Turn } from '../stages/turn.ts'
import type { ReleaseFacts } from './facts.ts'
import { conditionOrder, type Condition, type ConditionId } from './decision.ts'
import type { Quarantined } from './input.ts'
import type { Run } from './memory.ts'
import { reachesSchema, waypoints } from './waypoints.ts'

/** How a release would come to this node: by the plan, outside of it, after it, or before it. */
export type Way = 'live' | 'first' | 'catch-up' | 'by-hand'

export interface Asked {
  readonly way: Way
  readonly run: Run | null
  readonly turn: Turn | null
  /** The rollout it waits behind, in words. */
  readonly behind: string | null
}

/** What was looked at, by name. */
export type Answers = Partial<Record<ConditionId, Omit<Condition, 'id'>>>

/** Every condition in its fixed order; what was not looked at is null. */
export function conditionsOf(answers: Answers): readonly Condition[] {
  return conditionOrder.map((id) => ({ id, ...(answers[id] ?? notReached) }))
}

/** How every condition stands for a release that would come this way. */
export function answersOf(scene: Scene, asked: Asked): Answers {
  return {
    ...authority(scene, asked),
    ...eligibility(scene),
    ...operatorAnswers(scene, asked.way === 'first'),
    weight: weightLine(scene, asked),
    tier: line(true, `tier ${scene.input.self.tier}`),
    ...fleet(scene, asked)
  }
}

/** Met, or of a kind that does not stop: nothing is false, and only what others judge is open. */
export function isMet(answers: Answers, except: readonly ConditionId[]): boolean {
  return conditionOrder.every(
    (id) => answers[id]?.ok === true || judgedLater.has(id) || except.includes(id)
  )
}

/** Preflight on the machine, just before the install. */
const judgedLater: ReadonlySet<ConditionId> = new Set(['space'])

const notReached = { ok: null, text: 'not reached yet' }

function authority(scene: Scene, asked: Asked): Answers {
  const { input, facts } = scene
  const { network, node } = input
  const { drawers } = facts.known.body
  const first = asked.way === 'first'
  const judged = standings(momentOf(input), facts, { first, halted: isHalted(scene) })
  const isSettled = !first || network.trustSettled
  const blocking = node.quarantine.find((one) => isBlocking(one, scene, asked))
  return {
    ...judged,
    trust: judged.trust.ok && !isSettled ? unsettled : judged.trust,
    draw: line(
      true,
      drawers.length === 0 ? 'no drawer named' : `${drawers.length} drawers gave their value`
    ),
    order: orderLine(scene),
    quarantine: line(
      blocking === undefined,
      blocking === undefined ? 'not quarantined' : `quarantined: ${blocking.why}`
    ),
    queue: line(asked.behind === null, asked.behind ?? 'no rollout before it')
  }
}

/** What runs here is not newer than itself, and nothing is wrong with that. */
function orderLine({ input, facts }: Scene): Omit<Condition, 'id'> {
  const { running } = input.node
  if (running !== null && equal(running, facts.id)) return line(true, 'the installed release')
  return either(isNewer(input, facts), [
    'newer than the installed release',
    'not newer than the installed release'
  ])
}

const unsettled = {
  ok: false,
  text: 'waiting for several sources to agree on the newest trust',
  code: 'TRUST_UNSETTLED'
} as const

function isHalted({ input, facts }: Scene): boolean {
  return statusOf(input, facts) === 'halted'
}

/** Quarantine `fleet` ends with a resume; `own` waits out the one retry a plan may grant. */
function isBlocking(
  one: Scene['input']['node']['quarantine'][number],
  { input, facts, alarm }: Scene,
  { run }: Asked
): boolean {
  if (!equal(one.release, facts.id)) return false
  if (one.why === 'fleet') return facts.rollout.resume === 0 || facts.aborted
  if (one.why === 'host') {
    if (one.retryAtMs === null || !alarm.reached(one.retryAtMs)) return true
    return isTriedOut(one, facts) && !isAmong(facts.id, input.self.applied)
  }
  return run === null || !awaitsRetry(run)
}

/** The plan asks for fewer tries than a machine makes by itself; then its operator is asked. */
function isTriedOut({ tries = 0 }: Quarantined, { rollout }: ReleaseFacts): boolean {
  const { retryHost } = rollout.policy.time
  return retryHost < hostTriesMax && tries > retryHost
}

const hostTriesMax = 3

/** A first failed try that may be repeated once. */
export function awaitsRetry(run: Run): boolean {
  return run.failedTries === 1 && run.mine.some(({ arm, over }) => arm === 'treated' && !over)
}

/** A tenth of the nodes is never half of what hangs on the fleet: heavy ones may have to wait. */
function weightLine(scene: Scene, { way, run }: Asked): Omit<Condition, 'id'> {
  const weight = scene.input.pool.seatOf(scene.input.self.nodeKey)?.weight ?? 1
  const from = way === 'live' && run !== null ? stageByWeight(scene) : 0
  const isOk = run === null || run.stage >= from
  const until = from === Infinity ? 'the end of the rollout' : `stage ${from}`
  return line(isOk, isOk ? `weight ${weight}` : `weight ${weight}: it waits for ${until}`)
}

function eligibility(scene: Scene): Answers {
  const { input, facts } = scene
  const { policy } = facts.rollout
  const { self } = input
  const { artifacts, channel } = facts.known.body
  const offer = offerFor(artifacts, self.platform)
  const hasTree = line(offer.artifact !== null, offer.text)
  const { requires, selector } = policy.who
  const isNewEnough = requires.daemon === '' || isAtLeast(self.daemon ?? '', requires.daemon)
  const speaks = requires.protoLow <= wireVersions.high && requires.protoHigh >= wireVersions.low
  const schema = input.node.schema ?? null
  const unfit = unfitText(scene) ?? (reachesSchema(policy, schema) ? null : farText(policy, schema))
  return {
    platform: offer.code === null ? hasTree : { ...hasTree, code: offer.code },
    channel: line(channel === self.channel, `channel ${channel}`),
    selector: line(isChosen(input, facts), selector === '' ? 'no selector' : `for ${selector}`),
    requirements: line(
      isNewEnough && speaks && unfit === null,
      unfit ?? requiredText(policy, speaks)
    ),
    ...waypoints({ believed: input.believed, running: input.node.running }, policy),
    policy: line(facts.invalid === null, facts.invalid ?? 'policy is in range'),
    era: eraLine(scene)
  }
}

/** Said before the bytes are fetched: the tree would say the same. */
function farText({ who }: Policy, schema: number | null): string {
  return `its state comes from schema ${who.requires.schemas.join(', ')}, and ${schema} is here`
}

/** What a release asks of the daemon; first what this one does not have. */
function requiredText({ who }: Policy, speaks: boolean): string {
  const { daemon, protoLow, protoHigh } = who.requires
  if (!speaks) return `requires gossip protocol ${protoLow} to ${protoHigh}`
  return daemon === '' ? 'nothing required' : `requires daemon ${daemon}`
}

/**
 * A release without the old behaviour waits until the new one is in force, and none begins a trial
 * that an era would fall into: what fails then could not be told apart (S82).
 */
function eraLine({ input, facts, alarm }: Scene): Omit<Condition, 'id'> {
  const { who, time } = facts.rollout.policy
  const active = input.self.eras?.active ?? []
  const nextMs = input.self.eras?.nextMs ?? null
  const missing = who.requires.eras.filter((name) => !active.includes(name))
  if (missing.length > 0) return line(false, `needs the era ${missing.join(', ')} in force`)
  const isNear = nextMs !== null && nextMs <= input.nowMs + time.trialMs
  if (isNear && !alarm.reached(nextMs)) return line(false, 'an era begins before its trial is over')
  return line(true, active.length === 0 ? 'no era' : `era ${active.at(-1) ?? ''}`)
}

function fleet(scene: Scene, { way, run, turn }: Asked): Answers {
  const { input, facts } = scene
  // Past waiting, or running already: its tree is what it is tried or started from.
  const { staged, busy, running } = input.node
  const isStaged = [staged, busy, running].some((one) => one !== null && equal(one, facts.id))
  const ready = line(isStaged, isStaged ? 'tree is here' : 'tree is not here yet')
  if (way === 'first') {
    const outside = line(true, 'first install, outside the plan')
    return { place: outside, shadow: outside, gate: outside, jitter: outside, ready }
  }
  if (way === 'by-hand') {
    const reasons = still(scene)
    const out = line(true, 'applied by hand, out of turn; reports of it count nowhere')
    const gate = reasons.length === 0 ? out : line(false, reasons.join(': '))
    return { place: out, shadow: out, gate, jitter: out, ready }
  }
  if (way === 'catch-up') {
    const after = line(true, 'the rollout is completed')
    const jitter = turn === null ? after : delay(scene, run, turn)
    return { place: after, shadow: after, gate: after, jitter, ready }
  }
  if (run === null || turn === null) return { ready }
  const evidence = facts.rollout.bands.small || turn.underHold ? [] : evidenceToHold(scene, run)
  const reasons = [...still(scene), ...evidence]
  const isNow = isAmong(facts.id, input.self.appliedNow ?? [])
  // a stage that nobody fills holds the fleet; it says nothing against who takes it by hand
  const stands = ['pending-halt', 'halted', 'stalled', 'ended'].includes(run.phase)
  const isStill = stands && !(isNow && run.phase === 'stalled')
  return {
    place: line(turn.place, turn.text()),
    shadow: line(turn.shadow && (isNow || run.phase !== 'shadow'), shadowText(scene, run)),
    gate: line(reasons.length === 0 && !isStill, [run.phase, ...reasons].join(': ')),
    jitter: delay(scene, run, turn),
    ready
  }
}

function delay(scene: Scene, run: Run | null, turn: Turn): Omit<Condition, 'id'> {
  const isOver = isOwnDelayOver(scene, run)
  return line(turn.jitter && isOver, isOver ? (turn.delay ?? 'drawn delay') : 'own drawn delay')
}

function still(scene: Scene): readonly string[] {
  const reason = standstill(scene)
  return reason === null ? [] : [reason]
}

function line(ok: boolean, text: string): Omit<Condition, 'id'> {
  return { ok, text }
}

/** One sentence if it is met, and one if it is not. */
function either(ok: boolean, [met, unmet]: readonly [string, string]): Omit<Condition, 'id'> {
  return line(ok, ok ? met : unmet)
}

function isAmong(id: Uint8Array, list: readonly Uint8Array[]): boolean {
  return list.some((one) => equal(one, id))
}

/** A node may go below no floor: whether taking back to `previous` is allowed. */
export function mayReturnTo({ input }: Pick<Scene, 'input'>, previous: Uint8Array): boolean {
  return refusals(input.believed, previous).floor === null
}

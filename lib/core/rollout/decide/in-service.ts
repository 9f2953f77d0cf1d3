/** Finds out how past rollouts ended, and so which release of a channel is in service. */
import { toHex, type Bytes } from '../../base/bytes.ts'
import type { PoolView } from '../../evidence/pool-view.ts'
import type { Voter } from '../../evidence/reports/verdict-set.ts'
import { inServiceOf, type NamedOutcomes } from '../../records/authority/in-service-extension.ts'
import { isPaced } from '../../records/authority/pace-extension.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { channelMembers } from '../stages/channel-members.ts'
import { hasHeartbeats, heartbeatMs, missedHeartbeats } from '../stages/liveness.ts'
import { channelReleases, type ReleaseFacts } from './release-facts.ts'
import { noRelease } from '../../evidence/census/census-set.ts'
import type { KnownRelease } from '../../trust/state/known-statement.ts'
import { admittedReleases } from '../../trust/state/release-order.ts'
import { refusals } from '../../trust/queries/release-permission.ts'
import { cached } from './memoize.ts'

export type Outcome = 'completed' | 'halted'

export interface FleetKnowledge {
  readonly trustState: TrustState
  readonly pool: PoolView
  readonly nowMs: number
}

/** The members whose latest record says that the release's rollout is still open. */
export function followersOf(input: FleetKnowledge, { rollout }: ReleaseFacts): readonly Voter[] {
  const { pool, nowMs } = input
  const present = [...pool.presence.values()].filter(
    ({ subject, heardMs, everyMs }) =>
      subject === rollout.subject &&
      nowMs < heardMs + missedHeartbeats * Math.max(heartbeatMs, everyMs)
  )
  const counted = channelMembers(input, rollout).filter(
    ({ hex, about }) =>
      rollout.hex.startsWith(about) && !(hasHeartbeats(rollout) && pool.presence.has(hex))
  )
  return [...present, ...counted]
}

/**
 * The outcome according to the verdicts that survive. They need not be a majority of the signed
 * fleet, which may have shrunk or been replaced, but of the nodes that still follow the rollout.
 * Verdicts of unknown or revoked signers count only with `anySigner`, and only if there is no
 * other.
 */
export function survivingOutcome(
  input: FleetKnowledge,
  facts: ReleaseFacts,
  { anySigner = false } = {}
): Outcome | null {
  const { pool } = input
  const { bands, policy, votersBeforeMs } = facts.rollout
  const finals = pool.finalVerdicts(facts.hex)
  const all = [...finals.completed, ...finals.halted]
  if (all.length === 0) return null
  const isMember = ({ key }: Voter): boolean => pool.memberOf(key) !== null
  // One member of a small paced plan can halt it anyway, even after it has completed.
  if (bands.small && isPaced(policy) && finals.halted.some(isMember)) return 'halted'
  const majority = pool.verdicts(facts.hex).tag
  if (majority === 'completed' || majority === 'halted') return majority
  const voted = new Set(all.map(({ hex }) => hex))
  const followers = followersOf(input, facts).filter(({ hex }) => !voted.has(hex))
  const isOlder = ({ key }: Voter): boolean =>
    (pool.memberOf(key)?.issuedMs ?? Infinity) < votersBeforeMs
  const counts = followers.some(isOlder)
    ? isOlder
    : anySigner && !all.some(isMember)
      ? null
      : isMember
  const count = (voters: readonly Voter[]): number =>
    (counts ? voters.filter(counts) : voters).length
  const [completed, halted] = [count(finals.completed), count(finals.halted)]
  const outcome = halted >= completed ? 'halted' : 'completed'
  const needed = outcome === 'halted' && bands.small ? 1 : Math.max(1, followers.length)
  return Math.max(completed, halted) >= needed ? outcome : null
}

/** The outcome for a reader with nothing to lose by believing it: an empty node or a publisher. */
export function knownOutcome(input: FleetKnowledge, facts: ReleaseFacts): Outcome | null {
  const outcome = survivingOutcome(input, facts, { anySigner: true })
  const { releases, revokes } = input.trustState
  return outcome ?? namedOutcome(facts, releases, revokes)
}

/** The newest release that completed and was not stopped since, or null if none is known. */
export function releaseInService(input: FleetKnowledge, channel: string): ReleaseFacts | null {
  const releases = channelReleases(input.trustState, channel)
  const found = releases.findLast((facts) => !facts.aborted && wasInService(input, facts))
  return found ?? null
}

/** Without a verdict, a release is in service if most members run it and its rollout is over. */
export function wasInService(input: FleetKnowledge, facts: ReleaseFacts): boolean {
  const outcome = knownOutcome(input, facts)
  if (outcome !== null) return outcome === 'completed'
  const { pool } = input
  const running = channelMembers(input, facts.rollout)
    .filter(({ hex }) => pool.presence.get(hex)?.state !== 'left')
    .map((member) => pool.presence.get(member.hex)?.running ?? member.running)
    .filter((prefix) => prefix !== noRelease)
  const users = running.filter((prefix) => facts.hex.startsWith(prefix))
  if (2 * users.length <= running.length) return false
  const { n, done, failed } = pool.aggregate(facts.hex)
  const hasWorked = n === 0 ? facts.first || !facts.superseded : done > 0 && failed === 0
  return hasWorked && followersOf(input, facts).length === 0
}

/** What a new statement says about one channel, or about all. */
export function outcomesToName(input: FleetKnowledge, only?: string): NamedOutcomes {
  const channels = new Set(input.trustState.releases.map(({ body }) => only ?? body.channel))
  const completed: Bytes[] = []
  const halted: Bytes[] = []
  for (const channel of channels) {
    const inService = releaseInService(input, channel)
    const newest = channelReleases(input.trustState, channel).findLast(
      (facts) => facts === inService || knownOutcome(input, facts) === 'halted'
    )
    if (inService !== null) completed.push(inService.id)
    if (newest !== undefined && newest !== inService) halted.push(newest.id)
  }
  return { completed, halted }
}

type Statements = readonly { readonly body: Parameters<typeof inServiceOf>[0] }[]

/** The outcome that these statements name. A halt can follow a completion, and a resume a halt. */
export function namedOutcome(
  { hex, rollout }: ReleaseFacts,
  ...lists: readonly Statements[]
): Outcome | null {
  const isNamed = (outcome: Outcome): boolean =>
    lists.some((statements) => namedIn(statements)[outcome].has(hex))
  if (rollout.resume === 0 && isNamed('halted')) return 'halted'
  return isNamed('completed') ? 'completed' : null
}

function namedIn(statements: Statements): Readonly<Record<Outcome, ReadonlySet<string>>> {
  const of = (outcome: Outcome): ReadonlySet<string> =>
    new Set(statements.flatMap(({ body }) => inServiceOf(body)[outcome].map(toHex)))
  return cached(cache, statements, () => ({ completed: of('completed'), halted: of('halted') }))
}

/** The releases whose files a seeder keeps: each channel's newest, and the one in service. */
export function releasesToSeed(trustState: TrustState, newest: number): readonly KnownRelease[] {
  const named = namedIn(trustState.releases).completed
  const channels = new Set(trustState.releases.map(({ body }) => body.channel))
  return [...channels].flatMap((channel) => {
    const all = admittedReleases(trustState, channel)
    const inService = all.find(
      ({ id }) => named.has(toHex(id)) && refusals(trustState, id).aborted.length === 0
    )
    return all.filter((release, index) => index < newest || release === inService)
  })
}

const cache = new WeakMap<Statements, ReturnType<typeof namedIn>>()

/**
 * Counts the real starts of each release on members, followers and library users. Until a release has
 * worked on a member, it may reach one member under a small plan, one stage under a staged plan, and
 * no follower. What has worked is judged from the builds and the clock, and no node is asked.
 */
import { SECOND } from '../../../lib/core/base/units.ts'
import { drawPosition } from '../../../lib/core/evidence/draws.ts'
import { planStages, stageOf } from '../../../lib/core/evidence/stage-plan.ts'
import { findStoredRelease } from '../../../lib/core/trust/state/derive-state.ts'
import { releaseSeed } from '../../../lib/core/trust/state/release-draw.ts'
import type { TrustState } from '../../../lib/core/trust/state/trust-state.ts'
import { fromZ32 } from '../../../lib/core/trust/z32.ts'
import type { AppHost } from './app-host.ts'
import type { Knowledge } from './knowledge.ts'
import type { Network } from './network.ts'
import type { Published } from './published.ts'

interface Checker {
  readonly isOpen: boolean
  readonly knowledge: Knowledge
  readonly outageEndMs: number
  fail(rule: string, text: string): void
}

/** A member's first start of a release that has not worked yet. */
interface Trial {
  readonly member: AppHost
  readonly atMs: number
  /** Infinity for the nodes that upgrade after all stages. */
  readonly stage: number
  /** It ran a release that had failed, and so may go first. */
  readonly wasBroken: boolean
}

export class SpreadChecker {
  /** In a cluster, failing members upgrade out of turn, and the rules for its pace apply instead. */
  countsMembers = true
  readonly #network: Network
  readonly #checker: Checker
  readonly #count: (state: string) => void
  readonly #trials = new Map<Published, Trial[]>()

  constructor(network: Network, checker: Checker, count: (state: string) => void) {
    this.#network = network
    this.#checker = checker
    this.#count = count
  }

  /** Call it when a machine that has an app starts a newer release. */
  onUpgrade(host: AppHost, release: Published, from: Published): void {
    if (release.isProven || release.channel !== host.wishes.channel) return
    if (host.skipsTurn(release, from)) return this.#count('a start out of turn')
    const isFollower = host.role === 'follower' && !this.#checker.isOpen
    if (isFollower) return this.#checkFollower(host, release, from)
    if (!this.countsMembers) return
    // A resume begins the count again.
    const trials = (this.#trials.get(release) ?? []).filter(
      ({ atMs }) => atMs >= release.publishedMs
    )
    if (trials.some(({ member }) => member === host)) return this.#count('a second attempt')
    const trial = {
      member: host,
      atMs: this.#network.nowMs,
      stage: this.#stageOf(host, release, Math.max(host.lag, host.wishes.settings.tier ?? 0)),
      wasBroken: from.isStopped || from.failedOn.size > 0 || !from.isProven
    }
    this.#trials.set(release, [...trials, trial])
    // A widen accepts the trials before it. Their members keep their second attempts.
    this.#checkMember(
      trial,
      release,
      trials.filter(({ atMs }) => atMs >= release.widenedMs)
    )
  }

  #checkFollower(host: AppHost, release: Published, from: Published): void {
    if (release.isRollback) return
    const isWithMembers =
      release.isStaged &&
      (release.fixes === from || this.#stageOf(host, release, 0) <= release.widenedTo)
    // Without a peer and a verdict, it takes a release for one node after an hour at most.
    const hasOnlyMirror = host.wishes.settings.mirror !== undefined && release.plannedNodes <= 1
    if (isWithMembers || hasOnlyMirror) return
    this.#fail(`${host.name} starts ${release.seq}, which has not worked on a member`)
  }

  #checkMember(trial: Trial, release: Published, earlier: readonly Trial[]): void {
    const { member } = trial
    const heard = earlier.filter((other) => this.#hasHeardSince(member, other))
    const before = heard.filter((other) => !this.#mayBeReplaced(other, release))
    const text = `${member.name} starts ${release.seq}, which has not worked`
    const names = (trials: readonly Trial[]): string => trials.map((one) => one.member.name).join()
    if (earlier.length > 0) this.#count(release.isStaged ? 'a stage fills' : 'a canary is replaced')
    if (!release.isStaged) {
      const failed = heard.filter((other) => this.#hasFailedAlone(other, release))
      if (before.length > 0) this.#fail(`${text} on ${names(before)}`)
      else if (failed.length >= 2) this.#fail(`${text}, and has failed on ${names(failed)}`)
      return
    }
    const own = this.#stageOf(member, release, member.lag)
    if (trial.wasBroken || own <= release.widenedTo) return
    const ahead = before.filter(({ stage, wasBroken }) => stage < own && !wasBroken)
    if (ahead.length > 0) this.#fail(`${text} on ${names(ahead)} of an earlier stage`)
  }

  /** Whether the two have been in touch, without a break, since the other began its trial. */
  #hasHeardSince(member: AppHost, other: Trial): boolean {
    const { nowMs, lossEndMs } = this.#network
    const { knowledge } = this.#checker
    const forMs = nowMs - other.atMs + knowledge.gossipMs
    return (
      other.member.isMember &&
      lossEndMs < nowMs - forMs &&
      knowledge.reachableSince(member, forMs).includes(other.member)
    )
  }

  /** Its operator has stepped in, so no result is to be expected from it. */
  #mayBeReplaced({ member, atMs }: Trial, release: Published): boolean {
    const { wishes } = member
    return (
      member.isRestrained ||
      wishes.excludedFrom.has(release) ||
      wishes.changedMs >= atMs - SECOND ||
      release.lost.has(member) ||
      release.wasBlocked
    )
  }

  #hasFailedAlone({ member, atMs }: Trial, { failedOn }: Published): boolean {
    const failedMs = failedOn.get(member) ?? Infinity
    const isUndisturbed = member.wishes.changedMs < atMs && this.#checker.outageEndMs < atMs
    return isUndisturbed && failedMs < this.#network.nowMs - this.#checker.knowledge.gossipMs
  }

  #stageOf({ process, key }: AppHost, release: Published, lag: number): number {
    return drawnStage(process!.authority.trustState, release, key!, lag)
  }

  #fail(text: string): void {
    this.#checker.fail('spread', text)
  }
}

/** By the draw, which is a hash of the release and the key. */
export function drawnStage(
  trustState: TrustState,
  { name, isStaged }: Published,
  key: Uint8Array,
  lag: number
): number {
  const known = findStoredRelease(trustState, fromZ32(name))
  if (!isStaged || known === null) return 1
  const u = drawPosition(releaseSeed(known), key)
  return stageOf(planStages(known.body.policy), { u, population: 0, lag }) ?? Infinity
}

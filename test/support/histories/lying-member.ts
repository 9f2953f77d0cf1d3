/**
 * Histories in which one member signs any verdict at any time, with any date. The rules are the
 * limits in SECURITY.md. A lie within those limits excuses what it may cause. Any other lie must
 * change no machine's view of any rollout, and the usual checkers then allow nothing because of it.
 */
import { toHex } from '../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { outcomeOf } from '../../../lib/core/rollout/outcome/outcome.ts'
import { channelReleases } from '../../../lib/core/rollout/state/release-facts.ts'
import { signEvidence } from '../../../lib/core/trust/sign.ts'
import { fromZ32 } from '../../../lib/core/trust/z32.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { nodePair } from '../core/statements.ts'
import type { HardHistory } from './hardships.ts'
import { drawBasicHistory, type Action } from './history.ts'
import type { Process } from './network.ts'
import type { Published } from './published.ts'
import type { Server } from './server.ts'
import { playIn, World, type Result } from './world.ts'

interface Lie {
  readonly tag: 'lie'
  readonly word: 'halted' | 'completed' | 'widen-to'
  /** 0 is the newest release. */
  readonly back: number
  readonly isBackdated: boolean
}

type LyingStep = (Action | Lie) & { readonly afterMs: number }

export interface LyingHistory extends Omit<HardHistory, 'steps'> {
  readonly steps: readonly LyingStep[]
}

/** How long after a completion one member can halt a release. */
const limitMs = 4 * HOUR
/** A member is taken for gone when this many of its presence records are missing. */
const presenceLifetimes = 3

/** Every history ends with lies on rollouts that are long over, and with machines that come late. */
export function drawLyingHistory(seed: number): LyingHistory {
  const basic = drawBasicHistory(seed)
  const random = new SeededRandom(seed + 2 ** 28)
  const oneOf = <T>(list: readonly T[]): T => list[Math.floor(random.next() * list.length)]!
  const lie = (back: number, afterMs: number): LyingStep => ({
    tag: 'lie',
    word: oneOf(['halted', 'halted', 'halted', 'completed', 'completed', 'widen-to'] as const),
    back,
    isBackdated: random.next() < 0.5,
    afterMs
  })
  const early = basic.steps
    .slice(0, 7)
    .flatMap((step): LyingStep[] =>
      random.next() < 0.2 ? [step, lie(oneOf([0, 0, 1]), oneOf([5, 90, 600]) * SECOND)] : [step]
    )
  // A false completion during the rollout of a bad release is the one that must not work.
  const bad = {
    tag: 'release',
    quality: oneOf(['crash', basic.traffic > 0 ? 'errors' : 'crash'] as const),
    via: 'laptop'
  } as const
  const praise: LyingStep[] = [
    { ...bad, startMs: SECOND, afterMs: 30 * MINUTE },
    { ...lie(0, oneOf([20, 60, 120]) * SECOND), word: 'completed' } as LyingStep,
    { tag: oneOf(['join', 'heal'] as const), afterMs: 20 * SECOND },
    { tag: 'heal', afterMs: 20 * MINUTE }
  ]
  const good = { tag: 'release', quality: 'good', via: 'laptop', startMs: SECOND } as const
  const late: LyingStep[] = [
    { tag: 'heal', afterMs: MINUTE },
    { tag: 'join', afterMs: MINUTE },
    { ...good, afterMs: MINUTE },
    { tag: 'silence', forMs: oneOf([1, 5]) * DAY, afterMs: 20 * MINUTE },
    ...[0, 0, 1, 2].map((back) => lie(back, SECOND)),
    oneOf<LyingStep>([
      { tag: 'join', afterMs: MINUTE },
      { tag: 'rollback', afterMs: MINUTE },
      { tag: 'replace-all', isOrderly: true, revokes: random.next() < 0.5, afterMs: MINUTE }
    ]),
    { ...good, via: oneOf(['laptop', 'ci'] as const), afterMs: 10 * MINUTE }
  ]
  return {
    ...basic,
    followers: oneOf([0, 2]),
    steps: [...early, ...(seed % 2 === 0 ? praise : []), ...late]
  }
}

export async function playLying(history: LyingHistory): Promise<Result> {
  return await playIn<Action | Lie>(new LyingWorld(history), history.steps)
}

class LyingWorld extends World {
  /** It runs an honest node too, and keeps its key when that node is gone. */
  #liar: Server | null = null
  /** The releases that it has falsely called complete or widened, while others contradict that. */
  readonly #praised = new Set<Published>()

  constructor(history: LyingHistory) {
    super({ ...history, steps: [] })
    this.checker.beforeObserve = () => this.#excuseUnopposed()
  }

  override async apply(event: Parameters<World['apply']>[0] | Lie): Promise<void> {
    this.#liar ??= this.online[this.seed % this.online.length] ?? null
    if (event.tag !== 'lie') return await super.apply(event)
    const release = this.checker.releases.at(-1 - event.back)
    if (release === undefined || this.#liar === null) return
    const isPowerless = this.#isPowerless(event, release)
    this.log(
      `${this.#liar.name} says that ${release.seq} ${event.word}${isPowerless ? ', in vain' : ''}`
    )
    this.count(`${isPowerless ? 'powerless' : 'permitted'} lie: ${event.word}`)
    if (!isPowerless) this.#excuse(event, release)
    const before = this.#outcomes()
    const wire = this.#sign(event, release)
    for (const process of this.#processes) process.publish(wire)
    const changed = this.#outcomes().find((line, index) => line !== before[index])
    if (isPowerless && changed !== undefined)
      this.checker.fail('verdict', `one verdict makes this true: ${changed}`)
  }

  get #processes(): readonly Process[] {
    return this.network.hosts.flatMap(({ process }) => process ?? [])
  }

  /** Judged by the signed records that every running machine holds, not by what it concludes. */
  #isPowerless({ word, isBackdated }: Lie, release: Published): boolean {
    if (word === 'widen-to' && !release.isStaged) return true
    const [hex, liar] = [toHex(fromZ32(release.name)), toHex(this.#liar!.key!)]
    const expiredMs = this.network.nowMs - limitMs
    const isSettled = ({ pool }: Process): boolean => {
      const finals = pool.finalVerdicts(hex)
      const isMember = ({ key }: { key: Uint8Array }): boolean => pool.memberOf(key) !== null
      const halts = finals.halted.filter((one) => one.hex !== liar && isMember(one))
      if (halts.length > 0)
        return word !== 'halted' && !release.isStaged && finals.completed.length === 0
      const own = finals.halted.flatMap((one) => (one.hex === liar ? (one.completion ?? []) : []))
      const old = [...finals.completed, ...own].filter(
        (one) => isMember(one) && one.signedMs <= expiredMs
      )
      const others = old.filter((one) => one.hex !== liar)
      if (old.length < Math.min(2, release.plannedNodes)) return false
      return others.length > 0 || !isBackdated
    }
    const hasLied = release.failedOn.has(this.#liar!) || release.isHalted
    return (
      (word !== 'halted' || !hasLied) &&
      this.#processes.length > 0 &&
      this.#processes.every(isSettled)
    )
  }

  /** A false halt counts like a failure on that member. */
  #excuse({ word }: Lie, release: Published): void {
    if (word === 'halted') release.failedOn.set(this.#liar!, this.network.nowMs)
    else this.#praised.add(release)
    this.#excuseUnopposed()
    if (this.#praised.has(release)) this.count('opposed lie: completed')
  }

  /**
   * A false completion counts like a pass once a machine has heard of at most one other member that
   * follows the rollout, and of no halt. A machine that holds no records yet has not heard the lie either.
   */
  #excuseUnopposed(): void {
    for (const release of this.#praised) {
      const hex = toHex(fromZ32(release.name))
      const isOther = (node: { hex: string }): boolean => node.hex !== toHex(this.#liar!.key!)
      const knowsNoOtherWitness = ({ pool }: Process): boolean => {
        const following = [...pool.presence.values()].filter(
          (node) =>
            isOther(node) &&
            hex.startsWith(node.subject) &&
            this.network.nowMs < node.heardMs + presenceLifetimes * node.everyMs
        )
        const halts = pool.finalVerdicts(hex).halted.filter(isOther)
        return pool.presence.size > 0 && following.length <= 1 && halts.length === 0
      }
      if (!this.#processes.some(knowsNoOtherWitness)) continue
      release.isImmediate = release.isVouchedFor = release.isFalselyCompleted = true
      this.#praised.delete(release)
    }
  }

  #sign({ word, isBackdated }: Lie, release: Published): Uint8Array {
    const pair = nodePair((this.seed * 256 + this.#liar!.slot) % 2 ** 24)
    const stage = release.isStaged ? 3 : 1
    const subject = fromZ32(release.name).slice(0, 16)
    const body = { tag: 'verdict', verdict: { word } } as const
    const draft = { subject, stage, seq: stage, interval: release.resumes, ttlS: 0, body }
    const atMs = isBackdated ? release.publishedMs + MINUTE : this.network.nowMs
    return signEvidence(this.network.founded.id, pair, draft, Math.floor(atMs / SECOND)).wire
  }

  /** What each machine would answer about each rollout. */
  #outcomes(): readonly string[] {
    return this.#processes.flatMap(({ host, authority: { trustState }, pool, clock }) => {
      const fleet = { trustState, pool, nowMs: clock.wallMs() }
      return channelReleases(trustState, 'stable').flatMap((facts) =>
        (['verdict', 'known', 'service'] as const).map(
          (question) =>
            `${host.name}, ${question}: ${facts.known.body.seq} ${outcomeOf(question, fleet, facts)}`
        )
      )
    })
  }
}

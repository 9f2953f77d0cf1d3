/**
 * What only the simulated fleet can suffer: faults of one server, message or clock, and publishers
 * that get in each other's way. They are added to a basic history, which real daemons can replay.
 */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import {
  drawBasicHistory,
  type Action,
  type History,
  type Quality,
  type Target
} from './history.ts'

/** `late` crashes for good after some minutes. `partial` exits at start on some servers only. */
export type Flaw = Quality | 'late' | 'partial'

/** A fault that ends by itself. `pick` is in [0, 1) and selects a server. */
export type Fault = { readonly forMs: number } & (
  | { readonly tag: 'outage' | 'join-without-variable' }
  | { readonly tag: 'hold' | 'fill-disk'; readonly pick: number }
  | { readonly tag: 'set-clock'; readonly pick: number; readonly offsetMs: number }
  | { readonly tag: 'lose-messages'; readonly share: number }
  /** Only in a cluster. The app exits, and no build starts there, or none of those so far. */
  | {
      readonly tag: 'break-app'
      readonly pick: number
      readonly isFixedByRelease?: boolean
      /** The number of the last build that fails. */
      readonly upTo?: number
    }
  /** Only with a chain. The app stays healthy, but no build signs there, or none of those so far. */
  | { readonly tag: 'stall'; readonly pick: number; readonly isFixedByRelease?: boolean }
  /** Only with a quorum. The members cannot reach each other, but their nodes can. */
  | { readonly tag: 'no-leader' }
  /** Only in a cluster with hooks. The server's `hooks.before` asks to wait. */
  | { readonly tag: 'busy'; readonly pick: number }
)

export type Hardship =
  | Fault
  | { readonly tag: 'release-flawed'; readonly quality: Flaw }
  /** Only with a chain. A release that stays healthy, but stops signing this long after each start. */
  | { readonly tag: 'release-stalling'; readonly ageMs: number }
  /** `release --now`. */
  | { readonly tag: 'hotfix'; readonly trait?: BuildTrait }
  /** Only with a quorum. The node restarts, and its app keeps running. */
  | { readonly tag: 'restart-daemon'; readonly pick: number }
  /** Only with a quorum. A release with this trait, and a power failure of the leader. */
  | { readonly tag: 'release-with'; readonly trait: BuildTrait }
  | { readonly tag: 'lose-leader'; readonly downMs: number }
  /** Two jobs publish the same number, `gapMs` apart. */
  | { readonly tag: 'race'; readonly qualities: readonly Quality[]; readonly gapMs: number }
  /** More failing releases in a row than a channel is sure to keep. */
  | { readonly tag: 'burst' }
  /** All servers are lost, all other programs restart, and new servers arrive. */
  | { readonly tag: 'lose-site' }
  | { readonly tag: 'pause' }
  | { readonly tag: 'resume' }
  | { readonly tag: 'widen-all' }
  /** Only in an open network. The signers take the failures so far for lies. */
  | { readonly tag: 'widen' }
  /** A server dies, and is back after `downMs` with its keys and without these files. */
  | ({ readonly tag: 'lose-files'; readonly files: LostFiles; readonly downMs: number } & Target)

export type LostFiles = 'journal' | 'journal and current' | 'home'

export function isFault(action: Action | Hardship): action is Fault {
  return 'forMs' in action && action.tag !== 'silence'
}

export type HardStep = (Action | Hardship) & { readonly afterMs: number }

/**
 * - `one-way`: older builds cannot read its data.
 * - `harmful`: members on older builds fail their probes beside it.
 * - `fatal`: they exit beside it.
 * - `unready`: it runs, but never passes its probe.
 */
export type BuildTrait = 'one-way' | 'harmful' | 'fatal' | 'unready'
export type ProbeNeed = 'majority' | 'primary'

export interface ChainTerms {
  /** The mean time between two blocks. */
  readonly gapMs: number
  readonly isRegular: boolean
  /** Whether it stops while more than `maxUnavailable` members do not sign. */
  readonly needsQuorum: boolean
  /** Whether one member signs each block, and not all. */
  readonly signsInTurn?: boolean
  /** Whether the first member has no keys. */
  readonly hasKeyless?: boolean
}

export interface ClusterTerms {
  /** The members sign a chain, and declare its height and their last signature as progress. */
  readonly chain?: ChainTerms
  /** What a member needs to pass its probe. By default it needs no other member. */
  readonly needs?: ProbeNeed
  /** Null for the default. */
  readonly maxUnavailable: number | null
  /** The number of values of the label that `groupBy` names. */
  readonly shards?: number
  /** Whether every server has a `hooks.before`. */
  readonly hasHooks?: boolean
  /** `hooks.idleWhileFailing`. */
  readonly asksWhileFailing?: boolean
}

export interface HardHistory extends Omit<History, 'steps'> {
  /** Whether servers reach only seeders and publishers, and never each other. */
  readonly isStar?: boolean
  /** Whether the limits on statements and evidence are so small that ordinary use reaches them. */
  readonly hasSmallLimits?: boolean
  /** Whether the plan has no other rule for a halt than the statistical gate. */
  readonly reliesOnGate?: boolean
  /** Whether every node's reports count, without an invite. */
  readonly isOpen?: boolean
  /** The number of nodes without an invite. */
  readonly followers?: number
  /** Whether a stranger forges reports on the releases. */
  readonly hasLiar?: boolean
  /** Whether servers try each release in a shadow run, which takes a minute. */
  readonly hasShadows?: boolean
  /** Makes the app stop for each upgrade, under this limit. */
  readonly cluster?: ClusterTerms
  readonly steps: readonly HardStep[]
}

type Drawn = Exclude<
  Hardship['tag'],
  | 'widen-all'
  | 'widen'
  | 'break-app'
  | 'stall'
  | 'release-stalling'
  | 'no-leader'
  | 'lose-leader'
  | 'release-with'
  | 'busy'
  | 'lose-files'
  | 'hotfix'
  | 'restart-daemon'
>

const weights: Readonly<Record<Drawn, number>> = {
  outage: 2,
  'join-without-variable': 2,
  hold: 2,
  'fill-disk': 2,
  'set-clock': 2,
  'lose-messages': 2,
  'release-flawed': 4,
  race: 2,
  burst: 1,
  'lose-site': 1,
  pause: 2,
  resume: 2
}

/** Large fleets take long, so one seed in this many has 60 servers, and one tests the gate. */
const largeEvery = 400

/** Chance alone rarely aborts a completed release just before a server arrives. */
const lateAbortEvery = 40
const lateAbort: readonly HardStep[] = [
  { tag: 'release', quality: 'good', via: 'laptop', startMs: SECOND, afterMs: MINUTE },
  { tag: 'abort', afterMs: 20 * MINUTE },
  { tag: 'join', afterMs: MINUTE }
]

/** In one history in this many, the team finishes most rollouts by hand. */
const impatientEvery = 10

function withWidenAll(step: HardStep, dice: Dice): readonly HardStep[] {
  if (!step.tag.startsWith('release') || dice.next() < 0.3) return [step]
  return [step, { tag: 'widen-all', afterMs: dice.oneOf([0, 70 * SECOND, 3 * MINUTE, 8 * MINUTE]) }]
}

class Dice {
  readonly #random: SeededRandom

  constructor(seed: number) {
    // Not the numbers from which the basic history was drawn.
    this.#random = new SeededRandom(seed + 2 ** 30)
  }

  next(): number {
    return this.#random.next()
  }

  oneOf<T>(list: readonly T[]): T {
    return list[Math.floor(this.next() * list.length)]!
  }
}

export function drawHistory(seed: number): HardHistory {
  const dice = new Dice(seed)
  if (seed % (largeEvery / 2) === 0) return drawLargeHistory(seed, dice)
  const basic = drawBasicHistory(seed)
  const kinds = (Object.keys(weights) as Drawn[])
    .filter(() => dice.next() < 0.4)
    .flatMap((tag) => Array.from({ length: weights[tag] }, () => tag))
  // Hardships replace steps, so that a history takes no longer to play.
  const steps = basic.steps.map((step): HardStep => {
    const share = step.tag === 'release' ? 0.25 : 0.55
    if (kinds.length === 0 || dice.next() >= share) return step
    return { ...drawHardship(dice.oneOf(kinds), dice), afterMs: step.afterMs }
  })
  const first = steps.findIndex(({ tag }) => tag === 'burst')
  return {
    ...basic,
    hasShadows: seed % 4 === 2,
    isStar: dice.next() < 0.2,
    hasSmallLimits: first >= 0 || dice.next() < 0.1,
    steps: [
      ...steps
        .filter(({ tag }, index) => tag !== 'burst' || index === first)
        .flatMap((step) => (seed % impatientEvery === 3 ? withWidenAll(step, dice) : [step])),
      ...(seed % lateAbortEvery === 7 ? lateAbort : [])
    ]
  }
}

export const networkKinds = ['private', 'public', 'open'] as const

/** The history of that seed, in a network with followers, or in an open one. Both have a liar. */
export function drawHistoryIn(kind: (typeof networkKinds)[number], seed: number): HardHistory {
  const history = drawHistory(seed)
  if (kind === 'private') return history
  if (kind === 'public') return { ...history, followers: 2, hasLiar: true }
  const dice = new Dice(seed + 1)
  const steps = history.steps.flatMap((step): readonly HardStep[] =>
    step.tag.startsWith('release') && dice.next() < 0.4
      ? [step, { tag: 'widen', afterMs: dice.oneOf([MINUTE, 10 * MINUTE, 20 * MINUTE]) }]
      : [step]
  )
  return { ...history, steps, isOpen: true, hasLiar: true }
}

function drawLargeHistory(seed: number, dice: Dice): HardHistory {
  const reliesOnGate = seed % largeEvery !== 0
  const flaws: readonly Flaw[] = reliesOnGate
    ? ['crash', 'partial']
    : ['good', 'partial', 'errors', 'late', 'crash']
  const quality = flaws[Math.floor(seed / largeEvery) % flaws.length]!
  const fault = drawHardship(dice.oneOf(['hold', 'fill-disk', 'lose-messages'] as const), dice)
  return {
    seed,
    servers: reliesOnGate ? 32 : 60,
    hasSeeder: true,
    traffic: 10,
    isStaged: false,
    reliesOnGate,
    steps: [
      { tag: 'release-flawed', quality, afterMs: 0 },
      { ...fault, afterMs: MINUTE }
    ]
  }
}

function drawHardship(tag: Drawn, dice: Dice): Hardship {
  const forMs = dice.oneOf([MINUTE, 5 * MINUTE, 30 * MINUTE, 2 * HOUR])
  const quality = (): Quality => dice.oneOf(['good', 'good', 'crash'])
  switch (tag) {
    case 'outage':
      return { tag, forMs: dice.oneOf([20 * SECOND, MINUTE, 5 * MINUTE, 20 * MINUTE]) }
    case 'join-without-variable':
      return { tag, forMs }
    case 'hold':
    case 'fill-disk':
      return { tag, forMs, pick: dice.next() }
    case 'set-clock': {
      const offsetMs = dice.oneOf([-1, 1]) * dice.oneOf([2 * MINUTE, 20 * MINUTE, 3 * HOUR])
      return { tag, forMs, pick: dice.next(), offsetMs }
    }
    case 'lose-messages':
      return { tag, forMs, share: dice.oneOf([0.1, 0.5]) }
    case 'release-flawed':
      return { tag, quality: dice.oneOf(['late', 'partial']) }
    case 'race':
      return { tag, qualities: [quality(), quality()], gapMs: dice.oneOf([0, SECOND, 90 * SECOND]) }
    case 'burst':
    case 'lose-site':
    case 'pause':
    case 'resume':
    default:
      return { tag }
  }
}

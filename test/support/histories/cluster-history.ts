/** Draws histories of a cluster, in which members often want to stop at once or beside a fault. */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import type { HardHistory, Hardship, HardStep } from './hardships.ts'
import type { Action } from './history.ts'
import { drawQuorumHistory } from './quorum-history.ts'

/** Chance alone rarely aborts a release that every member runs, just after one of them has failed. */
const lateAbortEvery = 3
const lateAbort: readonly HardStep[] = [
  { tag: 'break-app', pick: 0, forMs: 10 * MINUTE, afterMs: 15 * MINUTE },
  { tag: 'abort', afterMs: 10 * SECOND }
]

export function drawClusterHistory(seed: number): HardHistory {
  if (seed % 6 === 4) return drawChainHistory(seed)
  return seed % 2 === 0 ? drawLimitHistory(seed) : drawQuorumHistory(seed)
}

/** The members sign a chain, and can stop signing at any age while they stay healthy. */
function drawChainHistory(seed: number): HardHistory {
  const random = new SeededRandom(seed + 2 ** 25)
  const oneOf = <T>(list: readonly T[]): T => list[Math.floor(random.next() * list.length)]!
  const within = (seconds: number): number => Math.ceil(random.next() * seconds) * SECOND
  const [servers, maxUnavailable] = oneOf([
    [3, 1],
    [4, 1],
    [4, 1],
    [5, 1],
    [7, 2]
  ] as const)
  const chain = {
    gapMs: oneOf([1, 1, 6, 30, 300]) * SECOND,
    isRegular: random.next() < 0.6,
    needsQuorum: random.next() < 0.7,
    signsInTurn: random.next() < 0.25,
    hasKeyless: random.next() < 0.25
  }
  const good = { tag: 'release', quality: 'good', via: 'laptop', startMs: 8 * SECOND } as const
  const stalling = (): Hardship => ({
    tag: 'release-stalling',
    ageMs: within(oneOf([1, 200, 900]))
  })
  const stall = (): Hardship => ({
    tag: 'stall',
    pick: random.next(),
    forMs: oneOf([1, 5, 30]) * MINUTE,
    isFixedByRelease: random.next() < 0.5
  })
  const other = (): Action | Hardship =>
    oneOf<Action | Hardship>([
      stall(),
      stalling(),
      good,
      { tag: oneOf(['hotfix', 'abort', 'rollback', 'widen-all'] as const) },
      { tag: 'restart', isOrderly: false, downMs: 5 * SECOND, pick: random.next(), canary: true }
    ])
  const first = oneOf([[stalling()], [good, stall()], [stall(), good]])
  const further = Array.from({ length: 1 + Math.floor(random.next() * 3) }, other)
  return {
    seed,
    servers,
    cluster: { maxUnavailable, chain },
    hasSeeder: random.next() < 0.5,
    traffic: 10,
    isStaged: false,
    steps: [
      ...first.map((step) => ({ ...step, afterMs: within(300) })),
      ...further.map((step) => ({ ...step, afterMs: within(oneOf([120, 900])) })),
      { tag: 'heal', afterMs: 10 * MINUTE }
    ]
  }
}

/** The members' probes do not depend on each other. */
export function drawLimitHistory(seed: number): HardHistory {
  const random = new SeededRandom(seed + 2 ** 28)
  const oneOf = <T>(list: readonly T[]): T => list[Math.floor(random.next() * list.length)]!
  const { servers, ...cluster } = oneOf([
    { servers: 3, maxUnavailable: 1 },
    { servers: 4, maxUnavailable: 1 },
    { servers: 5, maxUnavailable: 1 },
    { servers: 5, maxUnavailable: 2 },
    { servers: 6, maxUnavailable: 1, shards: 2 },
    { servers: oneOf([3, 4, 6]), maxUnavailable: null }
  ])
  const release = (): Action => ({
    tag: 'release',
    quality: oneOf(['good', 'good', 'good', 'crash', 'errors'] as const),
    via: 'laptop',
    startMs: oneOf([8, 50]) * SECOND
  })
  const stop = (): Action | Hardship =>
    oneOf([release(), { tag: 'abort' }, { tag: 'rollback' }, { tag: 'widen-all' }] as const)
  const fault = (): Action | Hardship => {
    const [pick, forMs] = [random.next(), oneOf([MINUTE, 5 * MINUTE, 20 * MINUTE])]
    const target = { pick, canary: false }
    const ofOneServer: readonly (Action | Hardship)[] = [
      { tag: 'break-app', pick, forMs },
      { tag: 'restart', isOrderly: random.next() < 0.5, downMs: forMs, ...target }
    ]
    // The default promises nothing about members that cannot hear each other.
    if (cluster.maxUnavailable === null) return oneOf(ofOneServer)
    return oneOf([
      ...ofOneServer,
      { tag: oneOf(['leave', 'vanish'] as const), ...target },
      { tag: oneOf(['join', 'heal', 'heal'] as const) },
      { tag: 'partition', sides: Math.floor(random.next() * 2 ** 30) },
      { tag: 'lose-messages', forMs, share: oneOf([0.1, 0.5]) },
      { tag: 'set-clock', pick, forMs, offsetMs: oneOf([-1, 1]) * oneOf([2 * MINUTE, 30 * HOUR]) }
    ])
  }
  const step = (): HardStep => ({
    ...(random.next() < 0.5 ? stop() : fault()),
    afterMs: Math.ceil(random.next() * oneOf([10, 120, 600])) * SECOND
  })
  return {
    seed,
    servers,
    cluster,
    hasSeeder: random.next() < 0.5,
    isStar: cluster.maxUnavailable !== null && random.next() < 0.2,
    traffic: 10,
    isStaged: servers >= 5 && random.next() < 0.2,
    steps: [
      { ...release(), afterMs: 2 * MINUTE },
      ...(seed % lateAbortEvery === 0 ? lateAbort : []),
      ...Array.from({ length: 3 + Math.floor(random.next() * 5) }, step)
    ]
  }
}

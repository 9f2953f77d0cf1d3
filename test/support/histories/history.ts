/** What can happen to a fleet: how a history is drawn from a seed, applied and made shorter. */
import { DAY, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'

/** `crash` exits at start. `errors` passes its health check and fails a third of its requests. */
export type Quality = 'good' | 'crash' | 'errors'

/** `pick` is in [0, 1) and selects a server; `canary` prefers one that runs the newest release. */
export interface Target {
  readonly pick: number
  readonly canary: boolean
}

export type Action =
  | {
      readonly tag: 'release'
      readonly quality: Quality
      /** `ci` publishes from an empty home that is deleted afterwards. */
      readonly via: 'laptop' | 'ci' | 'promote' | 'supersede'
      readonly startMs: number
    }
  | { readonly tag: 'abort' | 'rollback' | 'join' | 'heal' | 'close-laptop' | 'open-laptop' }
  | ({ readonly tag: 'leave' | 'vanish' } & Target)
  | ({ readonly tag: 'restart'; readonly isOrderly: boolean; readonly downMs: number } & Target)
  | { readonly tag: 'replace-all'; readonly isOrderly: boolean; readonly revokes: boolean }
  | { readonly tag: 'restart-seeder' }
  | { readonly tag: 'partition'; readonly sides: number }
  | { readonly tag: 'silence'; readonly forMs: number }

export type Step = Action & { readonly afterMs: number }

export interface History {
  readonly seed: number
  readonly servers: number
  readonly hasSeeder: boolean
  /** Requests a second on each server. */
  readonly traffic: number
  /** Whether releases have the stages that the default plan has beyond 50 nodes. */
  readonly isStaged: boolean
  readonly steps: readonly Step[]
}

const serversMax = 12

/** Each seed leaves out some kinds of event, so that the others occur in many combinations. */
const weights: Readonly<Record<Action['tag'], number>> = {
  release: 8,
  abort: 1,
  rollback: 1.5,
  join: 3,
  leave: 2,
  vanish: 2,
  restart: 2,
  'replace-all': 1.5,
  'restart-seeder': 0.5,
  partition: 1,
  heal: 1,
  'close-laptop': 1.5,
  'open-laptop': 1,
  silence: 0.5
}

/** A history without hardships, which real daemons can replay. */
export function drawBasicHistory(seed: number): History {
  const random = new SeededRandom(seed)
  const chance = (share: number): boolean => random.next() < share
  const oneOf = <T>(list: readonly T[]): T => list[Math.floor(random.next() * list.length)]!
  const traffic = chance(0.85) ? 10 : 0
  const kinds = (Object.keys(weights) as Action['tag'][])
    .filter((tag) => tag === 'release' || chance(0.6))
    .flatMap((tag) => Array.from({ length: 2 * weights[tag] }, () => tag))
  const qualities: Quality[] = oneOf([
    ['good'],
    ['good', 'good', 'bad'],
    ['good', 'bad', 'bad']
  ]).flatMap((kind) =>
    kind === 'good' ? ['good', 'good'] : ['crash', traffic > 0 ? 'errors' : 'crash']
  )
  const target = (): Target => ({ pick: random.next(), canary: chance(0.6) })

  const action = (tag: Action['tag']): Action => {
    if (tag === 'release') {
      const via = oneOf(['laptop', 'laptop', 'laptop', 'ci', 'promote', 'supersede'] as const)
      return { tag, quality: oneOf(qualities), via, startMs: oneOf([1, 1, 8, 50]) * SECOND }
    }
    if (tag === 'leave' || tag === 'vanish') return { tag, ...target() }
    if (tag === 'restart') {
      const downMs = oneOf([5 * SECOND, MINUTE, 10 * MINUTE, 90 * MINUTE])
      return { tag, isOrderly: chance(0.5), downMs, ...target() }
    }
    if (tag === 'replace-all') return { tag, isOrderly: chance(0.5), revokes: chance(0.3) }
    if (tag === 'partition') return { tag, sides: Math.floor(random.next() * 2 ** 30) }
    if (tag === 'silence') return { tag, forMs: oneOf([1, 3, 10]) * DAY }
    return { tag }
  }
  const steps = Array.from({ length: 4 + Math.floor(random.next() * 10) }, (): Step => {
    const longestMs = oneOf([10 * SECOND, 2 * MINUTE, 10 * MINUTE, 10 * MINUTE, 40 * MINUTE])
    return {
      ...action(oneOf(kinds)),
      afterMs: Math.ceil((random.next() * longestMs) / SECOND) * SECOND
    }
  })
  const servers = oneOf([1, 1, 2, 2, 3, 3, 4, 5, 6, 8, serversMax])
  return {
    seed,
    servers,
    hasSeeder: chance(0.4),
    traffic,
    isStaged: servers >= 5 && chance(0.4),
    steps
  }
}

export type ActionOf<Tag extends Action['tag']> = Extract<Action, { readonly tag: Tag }>

/** What actions are applied to: a simulated fleet, or real daemons in the chaos test. */
export interface Playable<Server> {
  readonly team: {
    release(action: ActionOf<'release'>): Promise<void>
    abort(): Promise<void>
    rollBack(): Promise<void>
    openLaptop(): Promise<void>
    closeLaptop(): Promise<void> | void
  }
  readonly online: readonly Server[]
  join(): Promise<void>
  pick(target: Target): Server | undefined
  stop(server: Server | undefined, isOrderly: boolean): Promise<void>
  restart(server: Server | undefined, action: ActionOf<'restart'>): Promise<void>
  /** Stops the servers for good, and revokes their slots if the action says so. */
  retire(servers: readonly Server[], action: ActionOf<'replace-all'>): Promise<void>
  restartSeeder(): Promise<void>
  partition(sides: number): void
  silence(forMs: number): Promise<void>
}

export async function applyAction<Server>(world: Playable<Server>, action: Action): Promise<void> {
  const { team, online } = world
  switch (action.tag) {
    case 'release':
      return await team.release(action)
    case 'abort':
      return await team.abort()
    case 'rollback':
      return await team.rollBack()
    case 'close-laptop':
      return await team.closeLaptop()
    case 'open-laptop':
      return await team.openLaptop()
    case 'join':
      return online.length < serversMax ? await world.join() : undefined
    case 'leave':
    case 'vanish':
      return await world.stop(world.pick(action), action.tag === 'leave')
    case 'restart':
      return await world.restart(world.pick(action), action)
    case 'replace-all':
      await world.retire(online, action)
      for (let i = 0; i < Math.max(1, online.length); i++) await world.join()
      return undefined
    case 'restart-seeder':
      return await world.restartSeeder()
    case 'partition':
      return world.partition(action.sides)
    case 'heal':
      return world.partition(0)
    case 'silence':
    default:
      return await world.silence(action.forMs)
  }
}

type AnyHistory = Omit<History, 'steps'> & {
  readonly steps: readonly { readonly afterMs: number }[]
}

/** Removes steps and servers for as long as the history still fails. */
export async function shrink<T extends AnyHistory>(
  history: T,
  fails: (candidate: T) => Promise<boolean>
): Promise<T> {
  const { steps, servers } = history
  const without = (index: number, keepsTime: boolean): T => ({
    ...history,
    steps: steps
      .map((step, i) =>
        keepsTime && i === index + 1
          ? { ...step, afterMs: step.afterMs + steps[index]!.afterMs }
          : step
      )
      .toSpliced(index, 1)
  })
  const candidates = [
    ...steps.map((_, index) => without(index, true)).toReversed(),
    ...steps.map((_, index) => without(index, false)),
    ...(servers > 1 ? [{ ...history, servers: servers - 1 }] : []),
    ...(history.hasSeeder ? [{ ...history, hasSeeder: false }] : [])
  ]
  for (const candidate of candidates)
    if (await fails(candidate)) return await shrink(candidate, fails)
  return history
}

export function describeHistory({ steps, ...fleet }: AnyHistory): string {
  return [fleet, ...steps].map((line) => JSON.stringify(line)).join('\n')
}

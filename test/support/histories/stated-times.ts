/** Reads the times in a publisher's output, and compares them with the real ones. */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { timeRollout, type Statement, type TimedFleet } from './timed-rollout.ts'

export type Judgement = 'right' | 'wrong' | 'no time'

const unitsMs: Readonly<Record<string, number>> = { s: SECOND, min: MINUTE, h: HOUR }
/** Reports, polls and the nodes' windows of measurement make any time this inexact. */
const slackMs = 15 * SECOND

/** A single time must be right within a factor of two, and a range or a bound as it stands. */
export function judge({ text, realMs }: Statement, { app, traffic }: TimedFleet): Judgement {
  if (text === null) return 'no time'
  const times = [...text.matchAll(/([\d.]+) (s|min|h)\b/g)].map(
    ([, value, unit]) => Number(value) * unitsMs[unit!]!
  )
  const [first = 0, second = first] = times
  const isWithin = (lowMs: number, highMs: number): Judgement =>
    realMs >= lowMs - slackMs && realMs <= highMs + slackMs ? 'right' : 'wrong'
  if (text.includes('at least')) return isWithin(first, Infinity)
  if (text.includes('between')) return isWithin(first, second)
  const isIdle = text.includes('without') && app === 'server' && traffic < 3
  const statedMs = isIdle ? second : first
  return isWithin(statedMs / 2, 2 * statedMs)
}

const percent = (share: number): string => `${Math.round(100 * share)} %`

/** Each rollout has the same weight, however many times were shown during it. */
export class Tally {
  readonly #shares = { right: 0, wrong: 0, 'no time': 0 }

  add(judgements: readonly Judgement[]): void {
    for (const one of judgements) this.#shares[one] += 1 / judgements.length
  }

  /** Of the times that were stated. */
  get rightShare(): number {
    const { right, wrong } = this.#shares
    return right / (right + wrong)
  }

  get statedShare(): number {
    const { right, wrong, 'no time': unstated } = this.#shares
    return (right + wrong) / (right + wrong + unstated)
  }

  toString(): string {
    return `a time in ${percent(this.statedShare)}, of which ${percent(this.rightShare)} were right`
  }
}

const usual: TimedFleet = {
  seed: 1,
  network: 'private',
  nodes: 3,
  plan: 'auto',
  app: 'server',
  traffic: 0,
  blockMs: 0,
  startMs: 3 * SECOND,
  hasShadows: false
}

/** Each has one thing that the plan's own times leave out. Chance changes their times little. */
export const slowFleets: Readonly<Record<string, TimedFleet>> = {
  'a chain with a block every 150 s': { ...usual, nodes: 5, app: 'chain', blockMs: 150 * SECOND },
  'a hotfix on such a chain': { ...usual, plan: 'hotfix', app: 'chain', blockMs: 150 * SECOND },
  'programs that record errors twice a minute': { ...usual, app: 'program' },
  'programs that record nothing': { ...usual, app: 'silent program' },
  'an app that starts slowly': { ...usual, plan: 'fast', traffic: 1, startMs: 30 * SECOND }
}

/** What is wrong with the times that are shown for one of those fleets, or null. */
export async function checkSlowFleet(fleet: TimedFleet): Promise<string | null> {
  const { review, followed } = await timeRollout(fleet)
  const wrong = followed.filter((one) => judge(one, fleet) === 'wrong')
  const first = judge(review, fleet) === 'wrong' ? review : wrong[Math.floor(followed.length / 10)]
  if (first !== undefined) return `"${first.text}", but it took ${first.realMs / SECOND} s`
  return followed.some(({ text }) => text !== null) ? null : 'no time was ever shown'
}

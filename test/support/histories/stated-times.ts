/** Reads the times in a publisher's output, and compares them with the real ones. */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { Statement, TimedFleet } from './timed-rollout.ts'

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

/**
 * Compares the old version's rises with those of other nodes. A shared height rises on all nodes
 * together. A duty of the node's own, such as its turn to sign, trails the others on any version.
 */
import type { Movement } from './movement.ts'
import { answersAbout, toleranceMs, type ProgressAnswer } from './peer-progress.ts'
import { pauseSlack } from './usual-progress.ts'
import * as json from '../../../../records/json-format.ts'

export const standingFormat = json.struct({
  /** Other nodes often rose while the old version did not, so a lag behind them is no finding. */
  wasTrailing: json.boolean,
  /** The reading was still rising on some other node when this version started. */
  othersWereRising: json.boolean
})

export type OldStanding = json.Infer<typeof standingFormat>

interface OwnRecord {
  readonly name: string
  readonly isGauge: boolean
  readonly movement: Movement
  readonly nowMs: number
  /** The time since the old version stopped serving. */
  readonly ageMs: number
  readonly spanMs: number
  readonly graceMs: number
}

/** A restart of either node explains a smaller share of missed rises. */
const missedShare = 1 / 4
/** Rises that are closer together than this lie near those of other nodes by chance. */
export const denseGapMs = 6 * toleranceMs

/** Null if no other node has answered about the reading. */
export function oldStandingOf(
  answers: readonly ProgressAnswer[],
  { name, isGauge, movement, nowMs, ageMs, spanMs, graceMs }: OwnRecord
): OldStanding | null {
  const others = answersAbout(answers, name).map((one) => one.agesMs.map((ms) => ms + one.ageMs))
  if (others.length === 0) return null
  const { list } = isGauge ? movement.asGauge : movement.asCounter
  const recordMs = nowMs - (list[0] === undefined ? movement.fromMs : list[0].atMs - list[0].gapMs)
  const nearMs = Math.max(toleranceMs, spanMs / 2)
  const isMissed = (ms: number): boolean =>
    list.every(({ atMs }) => Math.abs(nowMs - atMs - ms) > nearMs)
  const compared = others
    .map((agesMs) => agesMs.filter((ms) => ms > ageMs + nearMs && ms < recordMs - nearMs))
    .filter((agesMs) => agesMs.length > 0)
  const trailed = compared.filter((one) => one.filter(isMissed).length > missedShare * one.length)
  const wasRising = ([lastMs = Infinity, ...earlier]: readonly number[]): boolean => {
    const gapsMs = earlier.map((ms, index) => ms - (earlier[index - 1] ?? lastMs))
    if (gapsMs.length === 0) return lastMs < Infinity
    return lastMs - ageMs < Math.max(graceMs, pauseSlack * Math.max(...gapsMs))
  }
  return {
    wasTrailing: trailed.length > 0 && 2 * trailed.length >= compared.length,
    othersWereRising: others.some(wasRising)
  }
}

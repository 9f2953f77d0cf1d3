/** What an `ok` outcome says about the reporter's canary analysis. */
import type { Cause, Outcome } from '../../records/evidence/types.ts'

/**
 * - `measured`: the analysis passed on real traffic.
 * - `held`: the app uses far more resources than its predecessor, or its group has lost members.
 * - `analysing`: the node is alive, and needs longer than usual for a result.
 */
export const analysisMarks = ['measured', 'held', 'analysing'] as const
export type AnalysisMark = (typeof analysisMarks)[number]

/** Outcomes have no extensions, so a mark takes the place of the cause, which older nodes ignore. */
const causes: Readonly<Record<AnalysisMark, Cause>> = {
  measured: 'shadow',
  held: 'egress',
  analysing: 'health'
}

const abstention: Cause = 'migration'

/** A success without a mark can say that the node abstains. */
export function causeOfMark(mark: AnalysisMark | undefined, abstains = false): Cause {
  if (mark !== undefined) return causes[mark]
  return abstains ? abstention : 'none'
}

interface Report extends Pick<Outcome, 'cause' | 'tries'> {
  readonly seq: number
  readonly result: Outcome['result'] | 'none'
}

export function markOf(report: Report): AnalysisMark | undefined {
  if (report.result !== 'ok' || announcesRetry(report)) return undefined
  return analysisMarks.find((mark) => causes[mark] === report.cause)
}

/**
 * Whether the node vouches for no other, because a reading that shows the others' work cannot show its
 * own, as on a member without keys. Its success ends only its own turn.
 */
export function hasAbstained({ live }: { readonly live: Report }): boolean {
  return live.result === 'ok' && live.cause === abstention && !announcesRetry(live)
}

/** Whether the report says that one attempt failed, for the cause it gives, and another follows. */
export function announcesRetry({ result, seq, tries }: Report): boolean {
  return result === 'ok' && seq === 1 && tries > 0
}

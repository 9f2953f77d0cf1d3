/**
 * Tells within seconds whether a rollback breaks a server that worked. The old files may no longer suit
 * the database, and the analysis takes minutes, by which time every node would have them.
 */
import { MINUTE, SECOND } from '../../../../base/units.ts'
import type { NodeFaults } from '../../../../records/node-faults.ts'
import type { Analysis } from '../../analysis.ts'
import { hasWorked, isUserRoute, lostOf, sumRoutes, userTally } from '../../routes.ts'
import type { Sample } from '../../sample.ts'

export type RollbackCheck =
  | { readonly kind: 'works' | 'pending' }
  | { readonly kind: 'breaks'; readonly failed: number; readonly requests: number }

const minFailures = 5
/** How long a node that is usually busy waits for its first answers. A request that hangs counts late. */
const firstAnswersMs = 25 * SECOND
/** How long fewer failures than `minFailures` keep the result open. */
const fewFailuresMs = MINUTE

/**
 * `windows` are the latest requests of the rollback, oldest first. Only the routes that the replaced
 * version served count, and no 4xx, since the old files lack the routes that came later.
 */
export function checkRollback(
  { baseline, replaced }: Pick<Analysis, 'baseline' | 'replaced'>,
  windows: readonly Sample[],
  ageMs: number
): RollbackCheck {
  const before = replaced?.before ?? baseline
  const served = [...before.routes].filter(([name, one]) => isUserRoute(name) && hasWorked(one))
  const count = (samples: readonly Sample[]) =>
    sumRoutes(samples.flatMap((one) => served.flatMap(([name]) => one.routes.get(name) ?? [])))
  if (replaced !== undefined && failsMost(userTally(before))) return { kind: 'works' }
  const [all, latest] = [count(windows), count(windows.slice(-1))]
  const failed = lostOf(all)
  const requests = failed + all.successes
  // Failures that have ended were those of a cold start.
  if (failsMost({ failed, requests }) && lostOf(latest) >= latest.successes) {
    if (failed >= minFailures) return { kind: 'breaks', failed, requests }
    return { kind: ageMs < fewFailuresMs ? 'pending' : 'works' }
  }
  const isBusy = count([before]).successes * firstAnswersMs > before.durationMs
  return { kind: requests === 0 && isBusy && ageMs < firstAnswersMs ? 'pending' : 'works' }
}

/** Whether most of these nodes fail most of their requests, or have no working app. */
export function isFleetFailing(
  nodes: readonly { readonly faults?: NodeFaults | undefined }[]
): boolean {
  const failing = nodes.filter(
    ({ faults: { app, errors } = {} }) =>
      ['failing', 'down'].includes(app?.health ?? '') ||
      (errors !== undefined && failsMost({ ...errors, failed: errors.count }))
  )
  return failsMost({ failed: failing.length, requests: nodes.length })
}

function failsMost({ failed, requests }: { failed: number; requests: number }): boolean {
  return 2 * failed > requests
}

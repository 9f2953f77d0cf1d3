/**
 * Tells within seconds whether a rollback breaks a server that worked. The old files may no longer suit
 * the database, and the analysis takes minutes, by which time every node would have them.
 */
import { MINUTE, SECOND } from '../../../../base/units.ts'
import type { NodeFaults } from '../../../../records/node-faults.ts'
import type { Analysis } from '../../analysis.ts'
import { hasWorked, isUserRoute, lostOf, sumRoutes, userTally, tallyOf } from '../../routes.ts'
import type { Sample } from '../../sample.ts'
import { allRoutes, limitsOf } from './failure-scopes.ts'
import { addTallies, isAbove, minRise, noTally, type FailureCount } from '../../usual.ts'

export type RollbackCheck =
  | { readonly kind: 'works' | 'pending' }
  | { readonly kind: 'breaks'; readonly failed: number; readonly requests: number }

/** How long a node that is usually busy waits for its first answers. A request that hangs counts late. */
const firstAnswersMs = 25 * SECOND
/** How long failures that chance could explain keep the result open. */
const fewFailuresMs = MINUTE

/**
 * `windows` are the latest requests of the rollback, oldest first. The routes that the replaced
 * version served count, together and one by one, and no 4xx, since the old files lack the routes that came later.
 */
export function checkRollback(
  { baseline, replaced }: Pick<Analysis, 'baseline' | 'replaced'>,
  windows: readonly Sample[],
  ageMs: number
): RollbackCheck {
  const before = replaced?.before ?? baseline
  const served = [...before.routes].flatMap(([name, one]) =>
    isUserRoute(name) && hasWorked(one) ? name : []
  )
  const [old, all] = [userTally(before), count(served, windows)]
  if (replaced !== undefined && (failsMost(old) || isAbove(old, all))) return { kind: 'works' }
  const failing = [allRoutes, ...served].flatMap((scope) => {
    const names = scope === allRoutes ? served : [scope]
    const usual = names.reduce((sum, name) => addTallies(sum, tallyOf(before, name)), noTally)
    const [now, latest] = [count(names, windows), count(names, windows.slice(-1))]
    const { least } = limitsOf(usual, scope)
    // Failures that have ended were those of a cold start.
    if (now.failed <= least * now.requests || latest.failed < least * latest.requests) return []
    const isMost = scope === allRoutes && failsMost(now)
    const isClear = isAbove(now, usual) || (isMost && now.failed >= minRise.failed)
    return isClear || isMost || latest.failed > 0 ? { now, isClear } : []
  })
  const broken = failing.find(({ isClear }) => isClear)
  if (broken !== undefined) return { kind: 'breaks', ...broken.now }
  if (failing.length > 0) return { kind: ageMs < fewFailuresMs ? 'pending' : 'works' }
  const { failed, requests } = count(served, [before])
  const isBusy = (requests - failed) * firstAnswersMs > before.durationMs
  return { kind: all.requests === 0 && isBusy && ageMs < firstAnswersMs ? 'pending' : 'works' }
}

/** Whether most of these nodes have no working app, or fail over half of `share` of their requests. */
export function isFleetFailing(
  nodes: readonly { readonly faults?: NodeFaults | undefined }[],
  share = 1
): boolean {
  const failing = nodes.filter(
    ({ faults: { app, errors } = {} }) =>
      ['failing', 'down'].includes(app?.health ?? '') ||
      (errors !== undefined && 2 * errors.count > share * errors.requests)
  )
  return failsMost({ failed: failing.length, requests: nodes.length })
}

function failsMost({ failed, requests }: { failed: number; requests: number }): boolean {
  return 2 * failed > requests
}

function count(names: readonly string[], samples: readonly Sample[]): FailureCount {
  const sum = sumRoutes(
    samples.flatMap(({ routes }) => names.flatMap((name) => routes.get(name) ?? []))
  )
  return { failed: lostOf(sum), requests: lostOf(sum) + sum.successes }
}

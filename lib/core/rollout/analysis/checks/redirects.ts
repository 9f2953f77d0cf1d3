/**
 * Blocks the rollout while most requests that got content are redirected, as to a login page. That may
 * be a planned move, so the node never goes back for it. The launcher counts a loop as a failure.
 */
import * as json from '../../../records/json-format.ts'
import type { Analysis } from '../analysis.ts'
import { mayBlock } from '../blame.ts'
import type { Check, CheckWindow } from './check.ts'
import { emptyRoute, isUserRoute } from '../sample.ts'
import { minRequests } from '../../plan/analysis-settings.ts'

const stateFormat = json.struct({
  /** By route, the successes since the last comparison. */
  recent: json.map(json.struct({ successes: json.number, redirects: json.number })),
  isMoved: json.boolean
})

const format = json.struct({ redirects: json.orNull(stateFormat) })

declare module '../analysis.ts' {
  interface CheckStates extends json.Infer<typeof format> {}
}

/** Fewer redirects than this, beyond the usual ones, block nothing. */
const minRedirects = 10

export const redirectCheck: Check<json.Infer<typeof format>> = {
  format,
  begin: ({ isCompared }) => ({
    redirects: isCompared ? { recent: new Map(), isMoved: false } : null
  }),
  observe: observeRedirects,
  hold: ({ redirects }) =>
    redirects?.isMoved ? 'most requests that got content are now redirected' : null,
  isWatching: ({ redirects }) => redirects?.isMoved === true,
  end: () => ({ redirects: null })
}

function observeRedirects(analysis: Analysis, { sample, context }: CheckWindow): Analysis {
  const { redirects: before, baseline } = analysis
  if (before === null) return analysis
  if (!mayBlock('redirects', context)) return { ...analysis, redirects: null }
  const hasAny = before.isMoved || before.recent.size > 0
  if (!hasAny && !sample.routes.values().some(({ redirects }) => redirects)) return analysis
  const recent = new Map(before.recent)
  for (const [name, { successes, redirects = 0 }] of sample.routes) {
    const sum = recent.get(name) ?? { successes: 0, redirects: 0 }
    if (isUserRoute(name) && successes > 0)
      recent.set(name, {
        successes: sum.successes + successes,
        redirects: sum.redirects + redirects
      })
  }
  // Each route has the weight that it had, since clients that follow a redirect add requests.
  let [content, lost, added, requests] = [0, 0, 0, 0]
  for (const [name, now] of recent) {
    const { successes, redirects = 0 } = baseline.routes.get(name) ?? emptyRoute
    const rise = Math.max(0, now.redirects / now.successes - redirects / Math.max(1, successes))
    content += successes - redirects
    lost += rise * successes
    added += successes > 0 ? rise * now.successes : 0
    requests += now.successes
  }
  const isMost = 2 * lost > content
  // A comparison goes on while it has too few requests to block, or to end a block.
  const isOver = isMost ? added >= minRedirects : requests >= minRequests
  const redirects = isOver ? { recent: new Map(), isMoved: isMost } : { ...before, recent }
  return { ...analysis, redirects }
}

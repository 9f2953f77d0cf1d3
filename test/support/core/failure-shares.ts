/** A worse release never fares better: a sweep over the share of failures, for drawn apps and plans. */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { readPolicyFile } from '../../../lib/core/rollout/plan/read-policy-file.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { analysisSettings } from '../../../lib/core/rollout/plan/analysis-settings.ts'
import { observeTraffic } from '../../../lib/core/rollout/analysis/driver.ts'
import { checkRollback } from '../../../lib/core/rollout/analysis/checks/requests/failure-scopes.ts'
import {
  beginTrialAnalysis,
  trialOutcome,
  trialSettings,
  variablesContext
} from '../../../lib/core/variables/trial-analysis.ts'
import { Draws, failureKinds, type Build, type Traffic } from './client-traffic.ts'
import { ServingNode } from './serving-node.ts'
import { unmatchedRoute } from '../../../lib/core/records/measurement.ts'
import { AnalysedNode, route } from './analysis.ts'

const shares = [0.02, 0.08, 0.2, 0.4, 0.55, 0.8, 1]
const always = { fromMs: -Infinity, toMs: Infinity }
const paths = ['/', '/search', '/orders']
const inService: Build = { name: 'in service', repairs: [], breaks: {}, hasNewPage: false }

function drawApp(seed: number) {
  const { oneOf } = new Draws(seed)
  return {
    seed,
    perSecond: oneOf([1.5, 6, 30]),
    baseline: oneOf([0, 30, 3_000]),
    failing: oneOf([paths, paths, ['/orders']]),
    onsetMs: oneOf([0, 0, 5 * MINUTE, 25 * MINUTE]),
    plan: oneOf([{}, { plan: 'small' }, { stages: [{ share: 100, bake: '1h' }] }]),
    kind: failureKinds[seed % failureKinds.length]!,
    change: 'release' as keyof typeof changes
  }
}

type App = ReturnType<typeof drawApp>

/** The shares of requests that fail: on the release, on both versions, and during an outage. */
function install(app: App, { broken = 0, usual = 0, outage = 0, outageMs = 0 }): ServingNode {
  const { perSecond, failing, onsetMs: fromMs } = app
  const breaks = Object.fromEntries(failing.map((path) => [path, broken]))
  const traffic: Traffic = {
    historyMs: (SECOND * app.baseline) / perSecond,
    pages: paths.map((path) => ({ ...always, path, perSecond: perSecond / 3, failing: usual })),
    newPage: { ...always, path: '/export', perSecond: 0, failing: 0, isLinked: true },
    incidents: [
      {
        fromMs,
        toMs: fromMs + outageMs,
        paths: failing,
        failing: outage,
        hangs: app.kind === 'hang'
      }
    ],
    crawler: null,
    inService,
    unproven: null,
    release: {
      ...inService,
      name: 'release',
      breaks,
      breaksAt: { fromMs, toMs: Infinity },
      ...(broken > 0 && { breaksBy: app.kind })
    }
  }
  const node = new ServingNode(traffic, app.seed, readPolicyFile(app.plan, { nodes: 3 }).policy)
  node.serveUntil(0)
  return node.install(traffic.release)
}

function play(...args: Parameters<typeof install>): ServingNode {
  const node = install(...args)
  node.serveUntil(4 * HOUR, () => node.isFinished)
  return node
}

/** Each returns when it has stopped what the node has just installed, or Infinity if that passes. */
const changes = {
  release(node: ServingNode): number {
    node.serveUntil(4 * HOUR, () => node.isFinished)
    return node.result === 'failed' ? node.switches[1]!.atMs : Infinity
  },

  rollback(node: ServingNode): number {
    for (const windows = []; ;) {
      windows.push(node.serve(10 * SECOND))
      const { kind } = checkRollback(node.canary.attempt!.analysis, windows, node.nowMs)
      if (kind !== 'pending') return kind === 'breaks' ? node.nowMs : Infinity
    }
  },

  variables(node: ServingNode): number {
    const settings = trialSettings(analysisSettings(compilePlan('auto', { nodes: 3 })))
    const analysis = beginTrialAnalysis(node.canary, [inService.name], settings)
    let attempt = { release: inService.name, previous: 'none', id: 1, analysis }
    while (trialOutcome(attempt.analysis, settings) === 'pending') {
      const samples = new Map([[inService.name, node.serve(settings.windowMs)]])
      const window = { durationMs: settings.windowMs, samples, context: variablesContext }
      attempt = observeTraffic(attempt, window, settings)
    }
    return trialOutcome(attempt.analysis, settings) === 'failed' ? node.nowMs : Infinity
  }
}

/** For each share, the median time from the onset to the first rollback of a release that is stopped. */
function stopTimesMs(app: App, runs: number): readonly number[] {
  return shares.map((broken) => {
    const times = Array.from({ length: runs }, (_, run) => {
      const node = install({ ...app, seed: app.seed + 1_000 * run }, { broken })
      return changes[app.change](node) - app.onsetMs
    })
    return times.toSorted((a, b) => a - b)[runs >> 1]!
  })
}

/** Clients cause a 4xx too, so only a baseline shows that it is new, and only for most requests of a page. */
function mustShow({ kind, baseline, failing, change }: App, share: number): boolean {
  // A rollback may lack routes, and has no test of the other version that could give it a baseline.
  if (change === 'rollback' && (kind === '4xx' || baseline < 50)) return false
  // New values are judged on the routes that are known to have worked.
  if (change === 'variables' && baseline === 0) return false
  if (kind === '4xx') return baseline > 50 && share > 0.6
  return share * failing.length >= 0.1 * paths.length
}

function brokenRules(app: App, timesMs: readonly number[]): readonly string[] {
  return shares.flatMap((share, index) => {
    const [ms = 0, milderMs = Infinity] = [timesMs[index], timesMs[index - 1]]
    const at = `at ${share}, with ${timesMs.map((one) => one / SECOND).join(', ')} s`
    if (mustShow(app, share) && ms > 15 * MINUTE) return `too late ${at}`
    // The watch's windows last a minute.
    // One attempt decides about variables, so a start that fails few requests may use the longest warm-up.
    const isWarmingUp = app.change === 'variables' && share <= 0.2 && ms <= 6 * MINUTE
    if (ms > 1.25 * milderMs + MINUTE && !isWarmingUp) return `later than a milder release ${at}`
    return mustShow(app, shares[index - 1] ?? 0) && share > 0.4 && milderMs > 2 * ms + MINUTE
      ? `a step ${at}`
      : []
  })
}

/** Each of these returns the rule that the seed's app breaks, or null. */
export function playBadReleases(seed: number, change: App['change'] = 'release'): string | null {
  // Only a release is watched after its result.
  const app = { ...drawApp(seed), change, ...(change !== 'release' && { onsetMs: 0 }) }
  if (brokenRules(app, stopTimesMs(app, 1)).length === 0) return null
  // More runs tell a counterexample from chance.
  const [broken] = brokenRules(app, stopTimesMs(app, 7))
  return broken === undefined ? null : `${JSON.stringify(app)}: ${broken}`
}

function unlessPassed(
  seed: number,
  draw: (draws: Draws) => Parameters<typeof play>[1]
): string | null {
  const [app, failures] = [drawApp(seed), draw(new Draws(seed + 1_000))]
  const { result, trace } = play(app, failures)
  return result === 'passed' ? null : [JSON.stringify([app, failures]), result, ...trace].join('\n')
}

export function playUsualErrors(seed: number): string | null {
  return unlessPassed(seed, ({ oneOf }) => ({ usual: oneOf([0.01, 0.04, 0.06, 0.1, 0.2, 0.35]) }))
}

export function playPartialOutage(seed: number): string | null {
  return unlessPassed(seed, ({ oneOf, timeMs }) => ({
    outage: oneOf(shares),
    outageMs: timeMs(10 * SECOND, 30 * MINUTE)
  }))
}

/** Clients wait on one path for an event that never comes. */
export function playEndlessPolls(seed: number): string | null {
  const traffic = { baseline: 0, failing: ['/orders'], onsetMs: 0 }
  const app = { ...drawApp(seed), ...traffic, kind: 'hang' as const }
  const { result, trace } = play(app, { outage: 1, outageMs: Infinity })
  return result === 'passed' ? null : [JSON.stringify(app), result, ...trace].join('\n')
}

/** Too few requests fail for a gross failure, so only the statistical test of the watch can find this. */
export function playLateRise(seed: number): string | null {
  const app = {
    ...drawApp(seed),
    kind: '5xx' as const,
    perSecond: 30,
    baseline: 3_000,
    failing: paths,
    onsetMs: 25 * MINUTE
  }
  const { switches } = play(app, { broken: 0.035 })
  return switches.length > 1 ? null : `${JSON.stringify(app)}: a late rise in errors was not found`
}

/** Likewise, too few requests hang on one route. */
export function playRareHangs(seed: number): string | null {
  const traffic = { perSecond: 30, baseline: 3_000, failing: ['/orders'], onsetMs: 0 }
  const app = { ...drawApp(seed), ...traffic, kind: 'hang' as const }
  const { result } = play(app, { broken: 0.12 })
  return result === 'failed' ? null : `${JSON.stringify(app)}: requests that hang were not found`
}

/** Likewise, a minority of the requests fail, on too many new paths to name one. */
export function playScatteredErrors(seed: number): string | null {
  const failures = new Draws(seed).oneOf([5, 10, 20, 40])
  const home = { 'GET /': route(100) }
  const routes = { ...home, [unmatchedRoute]: route(0, 40, { failures }) }
  const node = new AnalysedNode({ isPaced: true }).serve({ routes: home }, 20 * MINUTE).upgrade()
  const { finding } = node.serve({ routes }).analysis
  return finding?.kind === 'new-paths' ? null : `${failures} errors on new paths were not found`
}

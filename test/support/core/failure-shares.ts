/** A worse release never fares better: a sweep over the share of failures, for drawn apps and plans. */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { readPolicyFile } from '../../../lib/core/rollout/plan/read-policy-file.ts'
import { Draws, type Build, type Traffic } from './client-traffic.ts'
import { ServingNode } from './serving-node.ts'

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
    plan: oneOf([{}, { plan: 'small' }, { stages: [{ share: 100, bake: '1h' }] }])
  }
}

type App = ReturnType<typeof drawApp>

/** The shares of requests that fail: on the release, on both versions, and during an outage. */
function play(app: App, { broken = 0, usual = 0, outage = 0, outageMs = 0 }): ServingNode {
  const { perSecond, failing, onsetMs: fromMs } = app
  const breaks = Object.fromEntries(failing.map((path) => [path, broken]))
  const traffic: Traffic = {
    historyMs: (SECOND * app.baseline) / perSecond,
    pages: paths.map((path) => ({ ...always, path, perSecond: perSecond / 3, failing: usual })),
    newPage: { ...always, path: '/export', perSecond: 0, failing: 0, isLinked: true },
    incidents: [{ fromMs, toMs: fromMs + outageMs, paths: failing, failing: outage, hangs: false }],
    crawler: null,
    inService,
    unproven: null,
    release: { ...inService, name: 'release', breaks, breaksAt: { fromMs, toMs: Infinity } }
  }
  const node = new ServingNode(traffic, app.seed, readPolicyFile(app.plan, { nodes: 3 }).policy)
  node.serveUntil(0)
  node.install(traffic.release).serveUntil(4 * HOUR, () => node.isFinished)
  return node
}

/** For each share, the median time from the onset to the first rollback of a release that is stopped. */
function stopTimesMs(app: App, runs: number): readonly number[] {
  return shares.map((broken) => {
    const times = Array.from({ length: runs }, (_, run) => {
      const { switches, result } = play({ ...app, seed: app.seed + 1_000 * run }, { broken })
      return result === 'failed' ? switches[1]!.atMs - app.onsetMs : Infinity
    })
    return times.toSorted((a, b) => a - b)[runs >> 1]!
  })
}

function brokenRules(app: App, timesMs: readonly number[]): readonly string[] {
  return shares.flatMap((share, index) => {
    const [ms = 0, milderMs = Infinity] = [timesMs[index], timesMs[index - 1]]
    const at = `at ${share}, with ${timesMs.map((one) => one / SECOND).join(', ')} s`
    if (share * app.failing.length >= 0.1 * paths.length && ms > 15 * MINUTE)
      return `too late ${at}`
    // The watch's windows last a minute.
    if (ms > 1.25 * milderMs + MINUTE) return `later than a milder release ${at}`
    return share > 0.4 && milderMs > 2 * ms + MINUTE ? `a step ${at}` : []
  })
}

/** Each of these returns the rule that the seed's app breaks, or null. */
export function playBadReleases(seed: number): string | null {
  const app = drawApp(seed)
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

/** Too few requests fail for a gross failure, so only the statistical test of the watch can find this. */
export function playLateRise(seed: number): string | null {
  const app = {
    ...drawApp(seed),
    perSecond: 30,
    baseline: 3_000,
    failing: paths,
    onsetMs: 25 * MINUTE
  }
  const { switches } = play(app, { broken: 0.035 })
  return switches.length > 1 ? null : `${JSON.stringify(app)}: a late rise in errors was not found`
}

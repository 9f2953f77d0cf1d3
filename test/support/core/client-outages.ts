/**
 * Plays a gross failure that begins at any age of a release, on a busy or a quiet app, and the good
 * releases that resemble it. The rules know only for how long clients got errors.
 */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { Draws, type Build, type Incident, type Page, type Traffic } from './client-traffic.ts'
import type { Judgement } from './client-verdicts.ts'
import { ServingNode } from './serving-node.ts'

const bad = ['all pages', 'one page', 'new page'] as const
const good = ['cold start', 'crawler', 'stale pool', 'unsteady service', 'new service', 'idle']
const outageKinds = [...bad, ...good]

interface Drawn {
  readonly kind: string
  readonly traffic: Traffic
  /** The age from which a bad release fails, and the requests a second that then fail. */
  readonly onsetMs: number
  readonly failingRate: number
}

const paths = ['/', '/search', '/items/ID', '/checkout']
const always = { fromMs: -Infinity, toMs: Infinity }

function drawOutage(seed: number): Drawn {
  const draws = new Draws(seed)
  const { oneOf, chance, timeMs } = draws
  const kind = outageKinds[seed % outageKinds.length]!
  const perSecond = kind === 'idle' ? oneOf([0, 0.002]) : oneOf([0.5, 2, 10])
  // A quiet app has had a few requests, or none, when its release brings visitors.
  const fromMs = chance(0.5) ? -Infinity : oneOf([0, -(5 * SECOND) / Math.max(0.5, perSecond)])
  const pages = paths.map((path): Page => ({ ...always, fromMs, path, perSecond, failing: 0 }))
  const onsetMs = chance(0.25) ? 0 : timeMs(20 * SECOND, 55 * MINUTE)
  const share = oneOf([0.7, 1, 1])
  const broken = { 'all pages': paths, 'one page': [oneOf(paths)], 'new page': ['/export'] }[kind]
  const failing = kind === 'all pages' ? share : 1
  const inService: Build = { name: 'in service', repairs: [], breaks: {}, hasNewPage: false }
  const traffic: Traffic = {
    historyMs: 20 * MINUTE,
    pages,
    newPage: {
      ...always,
      fromMs: 0,
      path: '/export',
      perSecond,
      failing: 0,
      isLinked: chance(0.5)
    },
    incidents: [],
    crawler: null,
    inService,
    unproven: null,
    release: {
      ...inService,
      name: 'release',
      hasNewPage: kind === 'new page' || kind === 'new service',
      breaks: Object.fromEntries((broken ?? []).map((path) => [path, failing])),
      breaksAt: { fromMs: kind === 'new page' ? 0 : onsetMs, toMs: Infinity }
    }
  }
  return {
    kind,
    traffic: { ...traffic, ...drawLookalike(kind, traffic, onsetMs, draws) },
    onsetMs: kind === 'new page' ? 0 : onsetMs,
    failingRate: perSecond * failing * (broken?.length ?? 0)
  }
}

function drawLookalike(
  kind: string,
  { release, pages }: Traffic,
  atMs: number,
  { oneOf, timeMs }: Draws
): Partial<Traffic> {
  const lateMs = 5 * MINUTE + atMs
  const outage = { paths: oneOf([paths, [oneOf(paths)]]), failing: 1, hangs: false }
  if (kind === 'cold start') {
    // With a baseline, the statistical test has always failed a busy route that starts so badly.
    const isBusy = pages[0]!.fromMs === -Infinity
    const share = isBusy ? 0.7 : oneOf([0.95, 1])
    const breaks = Object.fromEntries(outage.paths.map((path) => [path, share]))
    // A longer start in which no request succeeds looks like a release that must be halted by then.
    const isTotal = share === 1 && outage.paths.length > 1
    const longestMs = (isTotal ? 130 : 280) * SECOND
    const toMs = oneOf([timeMs(20 * SECOND, longestMs), ...(isBusy ? [] : [longestMs])])
    return { release: { ...release, breaks, breaksAt: { fromMs: 0, toMs } } }
  }
  if (kind === 'crawler') {
    const burstMs = timeMs(20 * SECOND, 4 * MINUTE)
    const toMs = oneOf([lateMs + burstMs, Infinity])
    return { crawler: { fromMs: lateMs, toMs, perSecond: 5, hitsOldBug: true, burstMs } }
  }
  if (kind === 'stale pool')
    return { incidents: [{ ...outage, fromMs: lateMs, toMs: Infinity, endsWithRestart: true }] }
  if (kind !== 'unsteady service' && kind !== 'new service') return {}
  const [downMs, upMs] = [timeMs(20 * SECOND, 3 * MINUTE), timeMs(30 * SECOND, 3 * MINUTE)]
  const incidents = Array.from({ length: 6 }, (_, index): Incident => {
    // From here on, the release has its result even on a quiet app.
    const fromMs = 8 * MINUTE + atMs / 2 + index * (downMs + upMs)
    const own = kind === 'new service' && { paths: ['/export'] }
    return { ...outage, ...own, fromMs, toMs: fromMs + downMs }
  })
  return { incidents }
}

/** For how long each attempt has failed requests. */
function failingTimesMs({ switches, nowMs }: ServingNode, drawn: Drawn): readonly number[] {
  return switches.flatMap(({ atMs, to }, index) =>
    to === drawn.traffic.release
      ? [(switches[index + 1]?.atMs ?? nowMs) - atMs - drawn.onsetMs]
      : []
  )
}

/** Each is null where it does not apply. */
const rules: Readonly<Record<string, (node: ServingNode, drawn: Drawn) => boolean | null>> = {
  'a gross failure must end within two minutes': (node, drawn) =>
    drawn.failingRate > 0 ? failingTimesMs(node, drawn)[0]! <= 2 * MINUTE : null,
  'it must fail the release at the second attempt': (node, drawn) =>
    drawn.failingRate > 0
      ? node.result === 'failed' && failingTimesMs(node, drawn).length === 2
      : null,
  'a release that fails every request from its start must fail within 270 seconds': (
    { nowMs },
    { kind, onsetMs, traffic }
  ) =>
    kind === 'all pages' && onsetMs === 0 && traffic.release.breaks['/'] === 1
      ? nowMs <= 270 * SECOND
      : null,
  'the second attempt must end soon after a late failure returns': (node, drawn) =>
    drawn.failingRate > 0 && drawn.onsetMs > 2 * MINUTE
      ? failingTimesMs(node, drawn)[1]! <=
        Math.max(30 * SECOND, 20 * SECOND + (20 * SECOND) / drawn.failingRate)
      : null,
  'the second attempt must not pass before the failure is due': (node, drawn) =>
    drawn.failingRate > 0 ? node.passedAttempts.every((attempt) => attempt === 1) : null,
  'a good release must pass in the end': (node, drawn) =>
    drawn.failingRate > 0 ? null : node.result === 'passed'
}

export const outageRuleNames = Object.keys(rules)

export function playOutages(seed: number): Judgement & { readonly node: ServingNode } {
  const drawn = drawOutage(seed)
  const node = new ServingNode(drawn.traffic, seed)
  node.serveUntil(0)
  node.install(drawn.traffic.release).serveUntil(3 * HOUR, () => node.isFinished)
  const verdicts = Object.entries(rules).map(([name, rule]) => ({
    name,
    isKept: rule(node, drawn)
  }))
  const broken = verdicts.find(({ isKept }) => isKept === false)
  const about = `${drawn.kind} from ${drawn.onsetMs / SECOND} s, and the result is "${node.result}"`
  return {
    applied: verdicts.flatMap(({ name, isKept }) => (isKept === null ? [] : name)),
    violation: broken ? `seed ${seed}: ${broken.name}; ${about}` : null,
    node
  }
}

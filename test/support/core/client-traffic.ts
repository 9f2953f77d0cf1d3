/** Draws what clients send to one server, and what each version would answer. It knows nothing of the analysis. */
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'

/** Times count from the beginning of the release's rollout. */
export interface Period {
  readonly fromMs: number
  readonly toMs: number
}

export interface Page extends Period {
  /** `ID` stands for a number. */
  readonly path: string
  readonly perSecond: number
  /** The share of its requests that fail at all times. */
  readonly failing: number
}

export interface Incident extends Period {
  readonly paths: readonly string[]
  readonly failing: number
  readonly hangs: boolean
  /** It affects only a process that was running when it began. */
  readonly endsWithRestart?: boolean
}

export const failureKinds = ['5xx', '4xx', 'hang', 'loop'] as const
export type FailureKind = (typeof failureKinds)[number]

export interface Build {
  readonly name: string
  /** The pages that no longer fail, by an old fault or in an incident. */
  readonly repairs: readonly string[]
  /** The share of requests that it fails, by path. */
  readonly breaks: Readonly<Record<string, number>>
  /** By default with a server error. */
  readonly breaksBy?: FailureKind
  /** The ages of its process at which it does so; by default all. */
  readonly breaksAt?: Period
  readonly hasNewPage: boolean
}

export interface Crawler extends Period {
  readonly perSecond: number
  /** Whether every version answers it with 500 instead of 404. */
  readonly hitsOldBug: boolean
  /** It pauses for every other such time; Infinity if it never does. */
  readonly burstMs: number
}

export interface Traffic {
  readonly historyMs: number
  readonly pages: readonly Page[]
  /** Only some builds have it. If `isLinked`, clients ask for it only while such a build serves. */
  readonly newPage: Page & { readonly isLinked: boolean }
  readonly incidents: readonly Incident[]
  readonly crawler: Crawler | null
  readonly inService: Build
  /** It has served for `forMs` without a result when the release supersedes it. */
  readonly unproven: (Build & { readonly forMs: number }) | null
  readonly release: Build
}

/** The requests for one path, and the chance that each fails. */
export interface Demand {
  readonly path: string
  readonly perSecond: number
  readonly exists: boolean
  readonly failing: number
  readonly failsBy: FailureKind
}

const always: Period = { fromMs: -Infinity, toMs: Infinity }
const mainPaths = ['/', '/search', '/items/ID', '/cart', '/checkout', '/users/ID/orders']
const rarePaths = 'about faq jobs legal news press shipping sizes stores terms'.split(' ')

export const isDuring = ({ fromMs, toMs }: Period, nowMs: number): boolean =>
  fromMs <= nowMs && nowMs < toMs

export class Draws extends SeededRandom {
  chance = (share: number): boolean => this.next() < share
  oneOf = <T>(values: readonly T[]): T => values[Math.floor(this.next() * values.length)]!
  /** Short times are as likely as long ones. */
  timeMs = (leastMs: number, mostMs: number): number =>
    Math.round(leastMs * (mostMs / leastMs) ** this.next())
}

export function drawTraffic(seed: number): Traffic {
  const draws = new Draws(seed)
  const { chance, oneOf, timeMs } = draws
  const historyMs = timeMs(3 * MINUTE, 150 * MINUTE)
  const rate = oneOf([8, 20, 60])
  const pages = drawPages(draws, rate, historyMs)
  const steady = pages.slice(0, 4).map(({ path }) => path)
  const incidents = Array.from({ length: oneOf([0, 1, 1, 1, 2]) }, () => {
    // The first minute shows that the pages can work, unless the incident is older than the history.
    const agoMs = chance(0.1) ? historyMs : timeMs(MINUTE, historyMs - MINUTE)
    const endedMs = -timeMs(35 * SECOND, agoMs - 10 * SECOND)
    const all = pages.map(({ path }) => path)
    return {
      fromMs: -agoMs,
      toMs: oneOf([endedMs, endedMs, Infinity, Infinity, timeMs(SECOND, 10 * MINUTE)]),
      paths: oneOf([[oneOf(steady)], [oneOf(steady)], steady.slice(1), all]),
      failing: oneOf([0.1, 0.3, 0.6, 1, 1]),
      hangs: chance(0.15)
    }
  })
  const drawBuild = (name: string, faulty: number): Build => {
    const hasNewPage = chance(0.3)
    const broken = oneOf([[oneOf(steady)], [oneOf(steady)], steady, ['/export']])
    const failing = oneOf([0.33, 1, 1])
    const breaks = chance(faulty) ? broken.map((path) => [path, failing] as const) : []
    return {
      name,
      repairs: chance(0.6) ? steady.filter(() => chance(0.75)) : [],
      breaks: Object.fromEntries(breaks),
      hasNewPage: hasNewPage || breaks[0]?.[0] === '/export'
    }
  }
  const unproven = chance(0.2) ? drawBuild('unproven', 0.9) : null
  const drawn = drawBuild('release', 0.55)
  // A hurried fix repairs the other pages, and breaks the first.
  const release = chance(0.12)
    ? { ...drawn, repairs: steady, breaks: { '/': oneOf([0.33, 1]) } }
    : drawn
  const crawler = {
    fromMs: oneOf([-Infinity, -timeMs(MINUTE, historyMs), timeMs(SECOND, 3 * MINUTE)]),
    toMs: Infinity,
    perSecond: rate * oneOf([0.02, 0.1, 0.5]),
    hitsOldBug: chance(0.6),
    burstMs: oneOf([Infinity, Infinity, timeMs(20 * SECOND, 8 * MINUTE)])
  }
  const newPage = { ...always, path: '/export', perSecond: rate / oneOf([4, 10]), failing: 0 }
  return {
    historyMs,
    pages,
    newPage: { ...newPage, fromMs: -MINUTE, isLinked: chance(0.5) },
    incidents,
    crawler: chance(0.35) ? crawler : null,
    inService: { name: 'in service', repairs: [], breaks: {}, hasNewPage: false },
    unproven: unproven && { ...unproven, forMs: timeMs(25 * SECOND, 55 * SECOND) },
    release: unproven && chance(0.4) ? { ...unproven, name: 'release' } : release
  }
}

/** The first four are asked for at all times. */
function drawPages(draws: Draws, rate: number, historyMs: number): readonly Page[] {
  const { chance, oneOf, timeMs } = draws
  const failing = oneOf([0, 0, 0.002, 0.01])
  const main = mainPaths.map((path, index) => {
    const edgeMs = -timeMs(10 * SECOND, historyMs)
    const periods = [always, { ...always, fromMs: edgeMs }, { ...always, toMs: edgeMs }]
    const perSecond = (rate * oneOf([1, 2, 3])) / 12
    const hasOldFault = index === 3 && chance(0.25)
    const period = index < 4 ? always : oneOf(periods)
    return { ...period, path, perSecond, failing: hasOldFault ? oneOf([0.4, 1]) : failing }
  })
  const rare = rarePaths.map((word) => ({ ...always, path: `/info/${word}`, failing }))
  return [...main, ...(chance(0.3) ? rare : []).map((page) => ({ ...page, perSecond: 0.03 }))]
}

/** What clients send at that time, and how the build would answer. */
export function demandOn(
  traffic: Traffic,
  build: Build,
  nowMs: number,
  startedMs = nowMs
): readonly Demand[] {
  const { pages, newPage, crawler } = traffic
  const incidents = traffic.incidents.filter(
    ({ endsWithRestart, fromMs }) => endsWithRestart !== true || startedMs < fromMs
  )
  const breaks = isDuring(build.breaksAt ?? always, nowMs - startedMs) ? build.breaks : {}
  const isAsked = build.hasNewPage || (!newPage.isLinked && traffic.release.hasNewPage)
  const demand = [...pages, ...(isAsked ? [newPage] : [])]
    .filter((page) => isDuring(page, nowMs))
    .map(({ path, perSecond, failing }): Demand => {
      const exists = path !== newPage.path || build.hasNewPage
      const isRepaired = build.repairs.includes(path)
      const hits = incidents.filter((one) => isDuring(one, nowMs) && one.paths.includes(path))
      const causes = isRepaired ? [] : [failing, ...hits.map((one) => one.failing)]
      return {
        path,
        perSecond,
        exists,
        failing: exists ? Math.max(breaks[path] ?? 0, ...causes) : 0,
        failsBy: !isRepaired && hits.some(({ hangs }) => hangs) ? 'hang' : (build.breaksBy ?? '5xx')
      }
    })
  if (crawler === null || !isDuring(crawler, nowMs)) return demand
  if (Math.floor(Math.abs(nowMs) / crawler.burstMs) % 2 === 1) return demand
  const { perSecond, hitsOldBug } = crawler
  const failing = hitsOldBug ? 1 : 0
  return [...demand, { path: '/wp-admin/ID', perSecond, exists: false, failing, failsBy: '5xx' }]
}

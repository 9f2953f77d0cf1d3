/**
 * Plays a release on one node, and judges the result as the clients would. The rules know only
 * which requests were sent and how each version answers them.
 */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import {
  demandOn,
  drawTraffic,
  isDuring,
  type Build,
  type Incident,
  type Traffic
} from './client-traffic.ts'
import { ServingNode, type Switch } from './serving-node.ts'

interface Played {
  readonly traffic: Traffic
  /** The version that served when the rollout began. */
  readonly before: Build
  readonly switches: readonly Switch[]
  readonly result: ServingNode['result']
  readonly endMs: number
  /** Until when the version in service has served long enough to show how it fares. */
  readonly seenMs: number
}

/** The rules that applied, and the first that was broken. */
export interface Judgement {
  readonly applied: readonly string[]
  readonly violation: string | null
}

/** A node reads its counters every 30 seconds, so a later change is as good as unseen. */
const unseenMs = 35 * SECOND
const enoughFailures = 20
/** A version that looks worse without proof is measured for an hour. */
const patienceMs = 1.5 * HOUR
const answerMs = 20 * MINUTE

export function playClients(seed: number): Judgement & { readonly node: ServingNode } {
  const traffic = drawTraffic(seed)
  const { inService, unproven, release } = traffic
  const node = new ServingNode(traffic, seed)
  node.serveUntil(-(unproven?.forMs ?? 0))
  if (unproven !== null) node.install(unproven).serveUntil(0)
  const before = node.running
  node
    .install(release)
    .serveUntil(
      patienceMs,
      () => ['passed', 'failed'].includes(node.result) || node.askedMs > answerMs
    )
  const switches = node.switches.slice(node.switches.findIndex(({ to }) => to === release))
  const { atMs: seenMs } = node.switches.findLast(({ atMs }, index, all) => {
    const last = all[index - 1]
    return last === undefined || (last.to === inService && atMs - last.atMs >= unseenMs)
  })!
  const played = { traffic, before, switches, result: node.result, endMs: node.nowMs, seenMs }
  const verdicts = Object.entries(rules).flatMap(([name, rule]) => {
    const isKept = rule(played)
    return isKept === null ? [] : [{ name, isKept }]
  })
  const broken = verdicts.find(({ isKept }) => !isKept)
  const after = before === inService ? '' : ' after an unproven release'
  const violation = broken && `seed ${seed}: ${broken.name}; the result${after} is "${node.result}"`
  return { applied: verdicts.map(({ name }) => name), violation: violation ?? null, node }
}

/** Each is null where it does not apply. */
const rules: Readonly<Record<string, (played: Played) => boolean | null>> = {
  'a release that is clearly worse must not pass': (played) => {
    const { traffic, result, endMs } = played
    const [next, old] = [traffic.release, traffic.inService].map((one) =>
      sharesOf(traffic, one, endMs)
    )
    const isWorse = isClearlyMore(next!.all, old!.all) || breaksPage(traffic, endMs)
    return isWorse && !hasEndedUnseen(played) ? result !== 'passed' : null
  },
  'a release that is nowhere worse must not fail': (played) =>
    isNowhereWorse(played) ? played.result !== 'failed' : null,
  'a release that is nowhere worse must complete': (played) =>
    isNowhereWorse(played) && isKnowable(played) ? played.result === 'passed' : null,
  'the node must not go back to a version that was clearly worse': (played) => {
    const { switches, endMs } = played
    if (!isInTrouble(played) || !isClearlyBetter(played, switches[1]?.atMs ?? endMs)) return null
    return switches.length === 1
  },
  'a better release that is worse on a page must stay, and wait for a person': (played) => {
    const { traffic, switches, result, endMs } = played
    const applies = isInTrouble(played) && isClearlyBetter(played, 0) && breaksPage(traffic, endMs)
    return applies && !hasEndedUnseen(played) ? result === 'asks' && switches.length === 1 : null
  },
  'at other times, a broken page must be rolled back': (played) => {
    const { traffic, before, result } = played
    const isCalm =
      before === traffic.inService &&
      traffic.incidents.every(({ toMs }) => toMs <= Math.min(played.seenMs, 0) - MINUTE) &&
      sharesOf(traffic, before, 0).ofWorking < 0.2
    const isOldPage = !(traffic.newPage.path in traffic.release.breaks)
    return isCalm && breaksPage(traffic, 0) && (isOldPage || traffic.crawler?.hitsOldBug !== true)
      ? result === 'failed'
      : null
  }
}

export const ruleNames = Object.keys(rules)

/** The share of requests that fail: of all, and of those for pages that can work. */
function sharesOf(traffic: Traffic, build: Build, nowMs: number) {
  const demand = demandOn(traffic, build, nowMs).filter(({ exists, failing }) => exists || failing)
  const shareOf = (part: typeof demand): number =>
    part.reduce((sum, { perSecond, failing }) => sum + perSecond * failing, 0) /
    part.reduce((sum, { perSecond }) => sum + perSecond, 0)
  const neverWork = traffic.pages.filter(({ failing }) => failing === 1).map(({ path }) => path)
  const working = demand.filter(({ exists, path }) => exists && !neverWork.includes(path))
  return { all: shareOf(demand), ofWorking: shareOf(working) }
}

function isClearlyMore(share: number, other: number): boolean {
  return share >= 2.5 * other + 0.05 || (1 - share <= (1 - other) / 4 && other <= 0.8)
}

/** Whether the release fails a page that works in service, or always fails a new one while little else fails. */
function breaksPage(traffic: Traffic, nowMs: number): boolean {
  const { inService, release, newPage, crawler } = traffic
  const old = demandOn(traffic, inService, nowMs)
  const isClean = crawler?.hitsOldBug !== true && old.every(({ failing }) => failing < 1)
  return Object.entries(release.breaks).some(([path, failing]) =>
    path === newPage.path
      ? failing === 1 && isClean
      : old.some((page) => page.path === path && page.failing <= 0.01)
  )
}

/** Nobody can tell an unproven release that repairs a page in an incident from the end of that incident. */
function isNowhereWorse({ traffic: { release, incidents }, before }: Played): boolean {
  const undone = before.repairs.filter((path) => !release.repairs.includes(path))
  const undoesRepair = incidents.some(
    ({ paths, toMs }) => toMs > 0 && paths.some((path) => undone.includes(path))
  )
  return Object.keys(release.breaks).length === 0 && !undoesRepair
}

function hasEndedUnseen({ traffic: { incidents, crawler }, seenMs, endMs }: Played): boolean {
  return (
    comesAndGoes(crawler) || incidents.some(({ toMs }) => toMs > seenMs - unseenMs && toMs <= endMs)
  )
}

function comesAndGoes(crawler: Traffic['crawler']): boolean {
  return crawler?.hitsOldBug === true && crawler.burstMs < Infinity
}

/**
 * Whether enough requests have shown that the version in service fails too, or the node can test that.
 * Otherwise it may ask a person.
 */
function isKnowable(played: Played): boolean {
  const { incidents, crawler, inService, unproven, pages } = played.traffic
  const beganMs = played.before === inService ? 0 : -unproven!.forMs
  const isShown = ({ fromMs, toMs, paths, failing }: Incident): boolean =>
    toMs < beganMs ||
    pages
      .slice(0, 4)
      .filter(({ path }) => paths.includes(path))
      .every(
        ({ perSecond }) =>
          (perSecond * failing * (beganMs - unseenMs - fromMs)) / SECOND >= enoughFailures
      )
  // A page that appears in an incident has never worked, like the path of a crawler.
  const isUntested =
    (crawler?.hitsOldBug === true && crawler.fromMs > beganMs - MINUTE) ||
    pages.some(
      ({ fromMs }) => fromMs > beganMs - MINUTE && incidents.some((one) => isDuring(one, fromMs))
    )
  return incidents.every(isShown) && !comesAndGoes(crawler) && !(isUntested && isInTrouble(played))
}

/** After an unproven release, or in an incident that began while the pages worked. */
function isInTrouble({ traffic, before }: Played): boolean {
  if (before !== traffic.inService) return true
  return traffic.incidents.some(
    (one) =>
      isDuring(one, 0) &&
      one.fromMs > -traffic.historyMs &&
      traffic.incidents.every((other) => other === one || other.fromMs > -traffic.historyMs) &&
      one.paths.some((path) =>
        traffic.pages.some((page) => page.path === path && page.failing < 0.1)
      )
  )
}

/** Whether the version before failed clearly more just before the switch than the release does until `untilMs`. */
function isClearlyBetter({ traffic, before, endMs }: Played, untilMs: number): boolean {
  const { all: old } = sharesOf(traffic, before, -1)
  const isSteady = [-unseenMs, -2 * MINUTE].every((ms) => sharesOf(traffic, before, ms).all >= old)
  const { crawler, release } = traffic
  if (!isSteady || comesAndGoes(crawler)) return false
  return [0, untilMs, endMs].every((ms) => old >= 1.5 * sharesOf(traffic, release, ms).all + 0.05)
}

/**
 * The rules for what `status`, `why` and `--wait` say. They compare the text with `truth.ts`.
 *
 * - `blame`: a release that no node has blamed is not said to have failed, and `abort` is not the first hint.
 * - `alarm`: nothing claims that users are affected while every request and job succeeds.
 * - `outage`: an outage that has hit both versions is called one, until the release is judged again.
 * - `doubt`: a release is not called fine while it does harm, or before the node that left it has passed it.
 * - `route`: the first line, apart from the outlook, names a route that fails or is slow, with two figures. In a public network,
 *   only the node itself does.
 *
 * `hint-reader.ts` has the rule `hint`, and `outlook-checker.ts` the rules for the outlook.
 */
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import type { Server } from '../server.ts'
import { hintsOf } from './hint-reader.ts'
import { withoutOutlook } from './outlook-checker.ts'
import { NodeTruth } from './truth.ts'
import { routeNames, type WordsApp } from './words-app.ts'
import type { Screen, WordsWorld } from './types.ts'

const saysFailed = /\bfailed\b|\b[1-9]\d* failures?\b/
/** These are about something else, such as the state of a node, or leave the question open. */
const otherFailures =
  /^nodes .*|whether it has failed|the old version failed most|previous version failed more|\b0 failed|the rollback failed|failed jobs|requests? failed|verify\.run failed/g
const saysAffected = /^PROBLEM|\bfailing\b|\bfails?\b(?! jobs)|keeps crashing|\b(?:is|are) slow\b/
const saysOutage = /\boutage\b|the app fails.*a service that it needs may be down/
/** Advice for the case of an outage does not say that there is one. */
const conditionalOutage = /if an outage|an outage (?:would|can|has yet|to be ruled out)/

/** A node also reports a failure that it only suspects, or that its machine has caused. An operator can blame too. */
const blamingReasons = new Set([
  'exit',
  'crash-loop',
  'start-timeout',
  'health',
  'regression',
  'operator'
])
/** Enough for a start timeout, or for the minute in which a node measures the old version. */
const recognisedMs = 150 * SECOND
/** A node has counted several windows by then. */
const measuredMs = 45 * SECOND
/** The longest warm-up in which slowness is expected, and two more windows. */
const warmedUpMs = 2 * MINUTE
/** A node compares its requests with its last hour. */
const usualAfterMs = HOUR
const gossipMs = 10 * SECOND

export class WordsChecker {
  readonly #world: WordsWorld
  readonly #truths = new Map<Server, NodeTruth>()
  /** The nodes that have named a real outage, and have yet to judge the second release again. */
  readonly #owesVerdict = new Set<Server>()
  #isBlamed = false

  constructor(world: WordsWorld) {
    this.#world = world
  }

  truthOf(node: Server): NodeTruth {
    const truth = this.#truths.get(node) ?? new NodeTruth(node, this.#world)
    this.#truths.set(node, truth)
    return truth
  }

  onEvent(node: Server, seq: number, event: string, facts: Readonly<Record<string, unknown>>) {
    const { state, result, reason } = facts
    const isFailure =
      (event === 'report' && result === 'failed' && blamingReasons.has(String(reason))) ||
      (event === 'analysis' && state === 'failed')
    this.#isBlamed ||= seq > 1 && (isFailure || event === 'halted')
    if (seq !== 2) return
    const hasPassed =
      (event === 'analysis' && state === 'passed') || (event === 'edge' && state === 'committed')
    if (hasPassed) this.#owesVerdict.delete(node)
    if (hasPassed) this.truthOf(node).doubtsRelease = false
    if (event === 'analysis' && state === 'regressed') this.truthOf(node).doubtsRelease = true
  }

  /** The daemon has restarted, and knows only what its journal says. */
  forgetVerdict(node: Server): void {
    this.#owesVerdict.delete(node)
  }

  check(screen: Screen): void {
    // The publisher only counts followers.
    const nodes = screen.node === null ? this.#world.online : [screen.node]
    if (!this.#isBlamed) this.#checkBlame(screen)
    this.#checkAlarm(screen)
    if (screen.command === 'ota-node why') return
    this.#checkOutage(screen, nodes)
    this.#checkDoubt(screen, nodes)
    this.#checkRoute(screen, nodes)
  }

  #checkBlame(screen: Screen): void {
    const { lines, problems } = screen
    const claim = lines.find((line) => saysFailed.test(line.replace(otherFailures, '')))
    if (claim !== undefined) this.#world.fail('blame', screen, claim)
    const firsts = [
      hintsOf(screen)[0]?.command,
      ...problems.map(({ remedies }) => remedies[0]?.command)
    ]
    if (firsts.some((command) => command?.startsWith('ota-publish abort')))
      this.#world.fail('blame', screen, `abort is the first hint: ${lines[0]}`)
  }

  #checkAlarm(screen: Screen): void {
    const { machines: nodes } = this.#world
    const isFine = (node: Server): boolean => this.truthOf(node).isFine
    for (const { severity, node, text } of screen.problems) {
      const named = nodes.filter(({ key }) => toZ32(key!) === (node?.key ?? toZ32(key!)))
      if (severity === 'critical' && (screen.node ? [screen.node] : named).every(isFine))
        this.#world.fail('alarm', screen, `critical: ${text}`)
    }
    // A release that is blamed may be described by how it fails.
    if (this.#isBlamed || !nodes.every(isFine) || this.#world.changes.defectMs !== null) return
    const claim = screen.lines.find((line) => saysAffected.test(line))
    if (claim !== undefined && !this.#world.isOldBroken) this.#world.fail('alarm', screen, claim)
  }

  #checkOutage(screen: Screen, nodes: readonly Server[]): void {
    const { network, isDown, checker } = this.#world
    if (this.#isBlamed) return
    const isNamed = screen.lines.some(
      (line) =>
        saysOutage.test(line) && !conditionalOutage.test(line) && !line.startsWith('summary')
    )
    for (const node of nodes) {
      const { bothHitMs } = this.truthOf(node)
      const isWanted = checker.releases.length === 2 && !checker.releases[1]!.isAborted
      const isOpen = isWanted && !this.#world.rejecting.has(node)
      if (!isOpen) this.#owesVerdict.delete(node)
      const hasLeft = this.#world.seqOf(node.app.pointer?.release) === 1
      if (isNamed && isDown && isOpen && hasLeft && bothHitMs !== null && screen.node !== null)
        this.#owesVerdict.add(node)
      const isDue = network.nowMs - (bothHitMs ?? Infinity) > recognisedMs
      if (isNamed || node.node === null) continue
      if (isDue) this.#world.fail('outage', screen, `it has hit both versions: ${screen.lines[0]}`)
      else if (this.#owesVerdict.has(node))
        this.#world.fail('outage', screen, `${node.name} has not judged again: ${screen.lines[0]}`)
    }
  }

  #checkDoubt(screen: Screen, nodes: readonly Server[]): void {
    const world = this.#world
    const { web, hasSlowQuery } = world.changes
    const parts = screen.lines.flatMap((line) => line.split('; '))
    for (const node of nodes.filter(({ runs }) => world.seqOf(runs) === 2)) {
      const { troubledForMs, failingSinceMs, doubtsRelease } = this.truthOf(node)
      // On later nodes, the old version may have been as slow.
      const isSlower = hasSlowQuery && !world.isOldBroken && world.rules.tried[0] === node
      const isWorse = (web === 'requests' || isSlower) && troubledForMs > measuredMs
      const failsNow = world.network.nowMs - (failingSinceMs ?? Infinity) > measuredMs
      const isUntrue = (part: string): boolean => {
        // A version that is slow in its warm-up still works.
        if (part.includes('which works'))
          return doubtsRelease || failsNow || (isWorse && troubledForMs > warmedUpMs)
        if (!part.startsWith(`${node.name} `)) return false
        if (part.includes('works so far')) return isWorse
        return part.includes('no regression so far') && (isWorse || doubtsRelease)
      }
      const claim = parts.find(isUntrue)
      if (claim !== undefined) world.fail('doubt', screen, claim)
    }
  }

  #checkRoute(screen: Screen, nodes: readonly Server[]): void {
    const world = this.#world
    const { changes, isPrivate } = world
    const mayName = screen.node !== null || isPrivate
    // The publisher keeps the last report of a node that has just gone off.
    const sources = screen.node === null ? world.machines : nodes
    for (const name of routeNames) {
      const line = screen.lines.find((one) => one.includes(name))
      if (
        line !== undefined &&
        !(mayName && sources.some((node) => (node.app as WordsApp).troubledRoutes.has(name)))
      )
        world.fail('route', screen, `${name} may not be named: ${line}`)
    }
    const hasOnlyRequests = changes.worker === 'none' && ['requests', 'none'].includes(changes.web)
    const hasBecomeUsual = world.network.clock.steadyMs() > usualAfterMs
    const isDue = (node: Server): boolean => {
      const { troubledForMs } = this.truthOf(node)
      // Nothing compares the speed of a version that is not on trial.
      const isOnTrial =
        world.seqOf(node.runs) === 2 && world.changes.defectMs === 0 && !world.rejecting.has(node)
      const isJudged = changes.web === 'requests' || (isOnTrial && !world.isDown)
      return isJudged && troubledForMs > warmedUpMs + gossipMs && !hasBecomeUsual
    }
    const isEveryUp = world.machines.every(({ node, runs }) => node !== null && runs !== null)
    if (!hasOnlyRequests || !isEveryUp || !nodes.some(isDue)) return
    const [first = ''] = withoutOutlook(screen)
    const isNamed = mayName ? routeNames.some((name) => first.includes(name)) : /route/.test(first)
    if (!isNamed || !first.includes('→')) world.fail('route', screen, `first line: ${first}`)
  }
}

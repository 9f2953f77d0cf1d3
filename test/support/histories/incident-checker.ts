/**
 * The rules for an incident. They are judged from what the nodes run, and use none of the rollout code.
 *
 * - `command`: a command ends each wait that a node has chosen, within 30 seconds. A rollback
 *   without stages begins within 40 seconds, and on every node within 70.
 * - `rollback`: no measurement undoes a rollback, and a route or a speed is no finding against it.
 * - `exposure`: an unproven release runs on one node of a small plan, unless a person wants more. A
 *   canary that was replaced during an absence may boot with the release, but then leaves it.
 * - `excuse`: a release that measures badly never passes, whatever the old version does. And no further
 *   node begins while a canary has rolled back after its pass. `widen --all` overrides both.
 * - `recovery`: three minutes after an outage, each canary of a good release serves a version that works.
 * - `answers`: where versions overlap, a canary whose probes fail keeps answering, as other nodes do.
 * - `verdict`: a good release completes, and a bad one fails.
 */
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { Changes, IncidentApp } from './incident-app.ts'
import type { OutageHistory, ServiceWorld } from './outage-history.ts'
import { Follower, type Server } from './server.ts'

const absences = ['reboot', 'slow-reboot', 'absence'] as const

export const actions = [
  'widen-all',
  'resume',
  'apply-now',
  'abort',
  'rollback',
  'staged-rollback',
  ...absences
] as const

export type IncidentAction = (typeof actions)[number]

export function isAbsence(action: IncidentAction): action is (typeof absences)[number] {
  return absences.some((one) => one === action)
}

interface IncidentWorld extends ServiceWorld {
  readonly changes: OutageHistory & Changes
  readonly isOldBroken: boolean
  seqOf(release: unknown): number
}

const commandMs = 30 * SECOND
const recoveryMs = 3 * MINUTE
const handoverMs = 15 * SECOND
/** A resumed plan begins anew, so its next canary first confirms its turn with its peers. */
const resumeMs = 30 * SECOND
/** A rollback is a release, which its first node downloads and confirms with its peers, so as to go alone. */
const firstTurnMs = 50 * SECOND
/** The members of a rollback take their turns in up to three groups, and then the followers. */
const turnsMs = 30 * SECOND
/** A report reaches every node within this time. */
const gossipMs = 10 * SECOND
/** The default plan spreads its rollbacks over this time for each node. */
const spreadMs = 10 * SECOND
/** The staged plan is that of a large fleet. */
const longestSpreadMs = 10 * MINUTE
/** A node that boots hears of its peers and rolls back within this time. */
const rejoinMs = 30 * SECOND
/** No release passes on its first node in less time. */
const provenMs = { hotfix: 10 * SECOND, other: 80 * SECOND }
/** Longer than it takes to find a regression, and than the period after which it would count. */
const watchedMs = { withoutFinding: 7 * MINUTE, withFinding: 22 * MINUTE }

interface Expectation {
  readonly text: string
  readonly byMs: number
  readonly isMet: () => boolean
}

export class IncidentChecker {
  violation: string | null = null
  /** The nodes that have begun a handover to the second release, the latest last. */
  readonly tried: Server[] = []
  readonly #world: IncidentWorld
  readonly #done = new Set<IncidentAction>()
  readonly #applied = new Set<Server>()
  /** The nodes that have blamed the second release since the last resume. */
  readonly #failed = new Set<Server>()
  /** Since when each node has served its release. */
  readonly #serving = new Map<Server, { readonly seq: number; readonly sinceMs: number }>()
  readonly #rolledBack = new Set<Server>()
  readonly #firstHandoverMs = new Map<Server, number>()
  readonly #returnedMs = new Map<Server, number>()
  readonly #answeredMs = new Map<Server, number>()
  readonly #passed = new Set<Server>()
  /** Since when each member has doubted the release that it had passed. */
  readonly #doubtedMs = new Map<Server, number>()
  #expected: Expectation[] = []
  #lastActionMs = 0
  #isProven = false
  /** A process of the rollback has exited or failed its probe. */
  #cannotRunOld = false
  /** The old files cannot run, or a migration makes them fail requests. A rollback then stays on its first node. */
  #blocksRollback = false

  constructor(world: IncidentWorld) {
    this.#world = world
  }

  onEvent(node: Server, seq: number, event: string, facts: Readonly<Record<string, unknown>>) {
    const isHandover = seq === 2 && event === 'edge' && facts['state'] === 'cutover'
    if (isHandover && !this.tried.includes(node)) {
      this.#checkDoubts(node)
      this.tried.push(node)
      for (const other of this.#returnedMs.keys()) {
        const staysCanary = this.#isProven && this.#world.seqOf(other.runs) === 2
        if (other !== node && !staysCanary) this.#dropIfReplaced(other)
      }
      this.#firstHandoverMs.set(node, this.#world.network.nowMs)
    }
    if (seq === 2 && event === 'analysis') this.#onAnalysis(node, String(facts['state']))
    if (seq === 2 && event === 'report' && facts['result'] === 'failed') this.#failed.add(node)
    if (seq === 3 && event === 'analysis' && facts['state'] === 'regressed' && !this.#mayOldFail)
      this.#fail('rollback', `${node.name} finds ${String(facts['text'])}`)
  }

  onAction(action: IncidentAction, node: Server): void {
    const { network, nodes, checker, changes } = this.#world
    const fromMs = (this.#lastActionMs = network.nowMs)
    const [first, second, rollback] = checker.releases
    const hasBegun = ({ app }: Server, release = second!.name): boolean =>
      app.pointer?.release === release ||
      ((app as IncidentApp).workedOnMs.get(release) ?? 0) >= fromMs
    const expect = (text: string, withinMs: number, isMet: () => boolean): void =>
      void this.#expected.push({
        text: `${action}, ${text}`,
        byMs: fromMs + withinMs,
        isMet
      })
    this.#done.add(action)
    if (action === 'absence' || action === 'slow-reboot') this.#onReturn(node)
    if (action === 'resume')
      for (const known of [this.#failed, this.#passed, this.#doubtedMs]) known.clear()
    if (action === 'apply-now') this.#applied.add(node)
    else if (action !== 'widen-all') this.#expected = []
    const isHalted = (): boolean => second!.isHalted
    const waiting = this.tried.filter((one) => !this.#failed.has(one))
    if (action === 'apply-now') expect(`${node.name} waits`, commandMs, () => hasBegun(node))
    if (action === 'widen-all' && waiting.length > 0)
      expect(
        'the canaries wait',
        commandMs,
        () => isHalted() || waiting.some((one) => hasBegun(one))
      )
    const isStarting = ({ app }: Server): boolean =>
      Object.values(app.slots).some(
        (one) => one?.release === second!.name && one.status === 'starting'
      )
    if (action === 'resume' && changes.rollout !== 'staged' && !nodes.some(isStarting))
      expect('no node tries it', commandMs + resumeMs, () => nodes.some((one) => hasBegun(one)))
    if (action === 'rollback' && rollback !== undefined)
      expect('no node begins', firstTurnMs, () => nodes.some((one) => hasBegun(one, rollback.name)))
    // The nodes wait for each other if the old files do not run.
    for (const one of action === 'rollback' && rollback?.isImmediate === true ? nodes : [])
      expect(
        `${one.name} does not begin`,
        firstTurnMs + turnsMs,
        () => this.#blocksRollback || hasBegun(one, rollback!.name)
      )
    for (const one of action === 'abort' ? nodes : [])
      expect(
        `${one.name} stays`,
        commandMs + (changes.rollout === 'staged' ? longestSpreadMs : spreadMs * nodes.length),
        () => hasBegun(one, first!.name)
      )
  }

  /** Call it every few seconds. */
  check(): void {
    const { network, nodes } = this.#world
    for (const node of nodes) {
      const seq = this.#world.seqOf(node.runs)
      if (this.#serving.get(node)?.seq !== seq)
        this.#serving.set(node, { seq, sinceMs: network.nowMs })
    }
    this.#expected = this.#expected.filter(({ isMet }) => !isMet())
    const late = this.#expected.find(({ byMs }) => network.nowMs > byMs)
    if (late !== undefined) this.#fail('command', `after ${late.text}`)
    this.#checkRollback()
    this.#checkExposure()
    this.#checkRecovery()
    this.#checkAnswers()
    if (this.#isGood && this.#world.isHalted && !this.#isEnded)
      this.#fail('verdict', 'a good release is halted')
  }

  /** Whether every rule has had the time to be broken, and the release has its verdict. */
  get isOver(): boolean {
    const { network, endMs, nodes, changes } = this.#world
    const calmMs = network.nowMs - Math.max(this.#lastActionMs, endMs ?? 0)
    if (calmMs < recoveryMs + MINUTE || this.#expected.length > 0) return false
    if (this.#done.has('abort')) return true
    if (this.#isEnded)
      return calmMs > watchedMs[this.#world.isOldBroken ? 'withFinding' : 'withoutFinding']
    if (this.#isGood) return this.#world.settledOn(2) === nodes.length
    // If no version works, there is no right one.
    return changes.migration === 'breaks-old' || this.#failed.size > 0 || this.#world.isHalted
  }

  async finish(): Promise<void> {
    const { nodes } = this.#world
    if (!this.isOver) this.#fail('verdict', 'the release has no verdict')
    const isImmediate = this.#done.has('rollback') && this.#world.checker.releases[2]?.isImmediate
    const left = nodes.find((node) => this.#world.seqOf(node.runs) === 2)
    if (isImmediate === true && !this.#blocksRollback && left !== undefined)
      this.#fail('rollback', `${left.name} is left on the rejected version`)
  }

  #onAnalysis(node: Server, state: string): void {
    const { changes, network } = this.#world
    if (state === 'regressed' && this.#passed.delete(node)) this.#doubtedMs.set(node, network.nowMs)
    if (state !== 'passed' && state !== 'not-measured') return
    if (!(node instanceof Follower)) this.#passed.add(node)
    this.#doubtedMs.delete(node)
    const measuresBadly = changes.web === 'requests' || changes.worker === 'error-lines'
    if (!this.#isGood && measuresBadly && !this.#isWidened)
      this.#fail('excuse', `${node.name} passes a bad release`)
  }

  #checkDoubts(node: Server): void {
    if (this.#isWidened || this.#applied.has(node)) return
    for (const [{ name }, sinceMs] of this.#doubtedMs)
      if (this.#world.network.nowMs > sinceMs + gossipMs)
        this.#fail('excuse', `${node.name} begins while ${name} doubts the release`)
  }

  get #isWidened(): boolean {
    return this.#done.has('widen-all') || this.#world.isCompleted
  }

  #onReturn(node: Server): void {
    this.#returnedMs.set(node, this.#world.network.nowMs)
    this.#dropIfReplaced(node)
  }

  /** A canary that has been replaced waits as other nodes do, until its next handover. */
  #dropIfReplaced(node: Server): void {
    const index = this.tried.indexOf(node)
    if (index >= 0 && index < this.tried.length - 1) this.tried.splice(index, 1)
  }

  get #isGood(): boolean {
    return this.#world.changes.defectMs === null
  }

  get #isEnded(): boolean {
    return (
      this.#world.checker.releases.length > 2 || this.#world.checker.releases[1]?.isAborted === true
    )
  }

  /** Whether the old files have a fault while they run as a rollback, or had one in the last minutes. */
  get #mayOldFail(): boolean {
    const { isOldBroken, endMs, checker } = this.#world
    return isOldBroken || (endMs ?? 0) > checker.releases[2]!.publishedMs
  }

  #checkRollback(): void {
    const { nodes, checker, changes, isDown, isOldBroken } = this.#world
    if (checker.releases.length < 3) return
    const isProcessFault = [changes.web, changes.worker].some((one) => /exit|probe/.test(one))
    this.#cannotRunOld ||= isProcessFault && (isDown || isOldBroken)
    this.#blocksRollback ||= this.#cannotRunOld || (isOldBroken && changes.web === 'requests')
    for (const node of nodes) {
      const seq = this.#world.seqOf(node.runs)
      if (seq === 3) this.#rolledBack.add(node)
      if (seq === 2 && this.#rolledBack.has(node) && !this.#cannotRunOld)
        this.#fail('rollback', `${node.name} returns to the rejected version`)
    }
  }

  #checkExposure(): void {
    const { network, nodes, changes, checker } = this.#world
    if (changes.rollout === 'staged' || checker.releases[1]?.isImmediate === undefined) return
    const isHotfix = changes.rollout === 'hotfix'
    if (checker.releases[1].isImmediate && (!isHotfix || this.#done.has('widen-all'))) return
    const isRejoining = (node: Server): boolean =>
      network.nowMs < (this.#returnedMs.get(node) ?? -Infinity) + rejoinMs
    const serving = nodes.filter((node) => this.#serving.get(node)?.seq === 2)
    const exposed = serving.filter((node) => !this.#applied.has(node))
    const leastMs = provenMs[isHotfix ? 'hotfix' : 'other']
    // A hotfix needs only its probe, and any other release must also serve without a fault.
    const isProof = (node: Server): boolean =>
      !(node instanceof Follower) &&
      network.nowMs - this.#serving.get(node)!.sinceMs >= leastMs &&
      (isHotfix || this.#isGood)
    this.#isProven ||= serving.some(isProof)
    if (!this.#isProven && exposed.length > 1 && !exposed.some(isRejoining))
      this.#fail('exposure', `${exposed.map(({ name }) => name).join(' and ')} run it, unproven`)
  }

  #checkRecovery(): void {
    const { network, endMs, changes } = this.#world
    if (endMs === null || !this.#isGood || this.#isEnded) return
    for (const node of this.tried) {
      const { runs, app } = node
      const isServing = runs !== null && app.slots[app.routed!]?.status === 'healthy'
      const works = isServing && !this.#world.fails(runs, Infinity)
      // A handover that does not overlap has a gap, and so has a reboot.
      const sinceMs = Math.max(this.#serving.get(node)?.sinceMs ?? 0, this.#lastActionMs)
      // A node whose turn comes after the outage begins its handover on the old version.
      const isBeginning = network.nowMs - this.#firstHandoverMs.get(node)! < handoverMs
      const isInGap = isBeginning || (!isServing && network.nowMs - sinceMs < handoverMs)
      // For a machine that was off at the outage's end, the time begins with its boot.
      const dueMs = Math.max(endMs, this.#returnedMs.get(node) ?? 0) + recoveryMs
      if (!works && !isInGap && node.node !== null && network.nowMs > dueMs)
        this.#fail('recovery', `${node.name} serves no version that works (${changes.migration})`)
    }
  }

  #checkAnswers(): void {
    const { network, changes } = this.#world
    if (changes.handover !== 'overlap' || changes.web !== 'probe' || !this.#isGood) return
    if (this.#isEnded || [...this.#done].some(isAbsence)) return
    for (const node of this.tried) {
      if (node.runs !== null || node.node === null) this.#answeredMs.set(node, network.nowMs)
      if (network.nowMs - (this.#answeredMs.get(node) ?? Infinity) > 5 * SECOND)
        this.#fail('answers', `${node.name} has stopped a version that answered`)
    }
  }

  #fail(rule: string, text: string): void {
    if (this.violation === null) this.#world.log(`VIOLATION ${rule}: ${text}`)
    this.violation ??= `${rule}: ${text}`
  }
}

/**
 * The rules for the age of evidence, and for remedies. They compare the screens with the simulated apps.
 *
 * - `works`: a release is offered to every node only if the old version really is broken, and it is
 *   offered once that has long been so.
 * - `stale`: no alarm begins for requests that failed before a boot, or in an outage that has ended.
 *   A node that has recovered is not called stuck, and an outage that was called over does not return.
 * - `undo`: the remedy undoes the change that the trouble has followed, and no other, and it helps.
 * - `trial`: both `status` commands name a variable on trial. No screen has a value.
 */
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { problemId, type Problem, type Remedy } from '../../../../lib/core/problems/problem.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import type { Server } from '../server.ts'
import { isWrong, secretMark, secretName, type Secret } from './secret.ts'
import type { NodeTruth } from './truth.ts'
import type { Screen, WordsWorld } from './types.ts'
import type { WordsApp } from './words-app.ts'

/** The longest reading that a node takes for the present, and the step of the simulated app. */
const readingMs = 14 * SECOND
/** A node has seen its probe pass and its requests succeed by then. */
const recoveredMs = 20 * SECOND
/** Both nodes have counted several windows by then. */
const comparedMs = 150 * SECOND
/** No trial of variables that work is shorter. */
const trialMs = 25 * SECOND
const gossipMs = 10 * SECOND
const curedMs = 3 * MINUTE
const ofVersions = new Set<Remedy['kind']>(['rollback', 'go-forward', 'abort', 'widen-all'])

/** `secret` is null in a history without variables. */
type SecretWorld = WordsWorld & { readonly secret: Secret | null }

const appOf = ({ app }: Server): WordsApp => app as WordsApp

export class EvidenceChecker {
  readonly #world: SecretWorld
  readonly #truthOf: (node: Server) => NodeTruth
  readonly #bootMs = new Map<Server, number>()
  readonly #troubledMs = new Map<Server, number>()
  /** The value of each node's serving process, and since when it has had that. */
  readonly #values = new Map<Server, { value: string | undefined; sinceMs: number }>()
  /** By screen, when it was last read, and the critical problems that it has ever had. */
  readonly #shown = new Map<string, { atMs: number; readonly ids: Set<string> }>()
  /** By screen, when it last called the outage over. */
  readonly #overMs = new Map<string, number>()
  #undone: { readonly screen: Screen; readonly atMs: number } | null = null

  constructor(world: SecretWorld, truthOf: (node: Server) => NodeTruth) {
    this.#world = world
    this.#truthOf = truthOf
  }

  onBoot(node: Server): void {
    this.#bootMs.set(node, this.#world.network.nowMs)
  }

  /** Call it every few seconds, after the truth has been observed. */
  observe(): void {
    const { machines, network } = this.#world
    for (const node of machines) {
      if (this.#truthOf(node).troubledSinceMs !== null) this.#troubledMs.set(node, network.nowMs)
      const value = appOf(node).variables?.env?.[secretName]
      if (this.#values.get(node)?.value !== value)
        this.#values.set(node, { value, sinceMs: network.nowMs })
    }
    const isCured = !machines.some((node) => isWrong(appOf(node).variables?.env))
    if (this.#undone !== null && network.nowMs > this.#undone.atMs + curedMs && !isCured)
      this.#world.fail('undo', this.#undone.screen, 'env undo has not helped')
  }

  check(screen: Screen): void {
    if (screen.command === 'ota-node why') return
    this.#checkWorks(screen)
    this.#checkStale(screen)
    this.#checkRecovered(screen)
    this.#checkRelapse(screen)
    for (const problem of screen.problems) this.#checkUndo(screen, problem)
    this.#checkTrial(screen)
  }

  /** A reader who follows hints runs `env undo` once, as soon as it is suggested. */
  async follow(screens: readonly Screen[]): Promise<void> {
    const { changes, secret, network } = this.#world
    const screen = screens.find(({ command }) => command === 'ota-publish status')!
    const undo = screen.problems.flatMap(({ remedies }) => remedies).find(isUndo)
    if (undo === undefined || !changes.followsHints || this.#undone !== null) return
    this.#undone = { screen, atMs: network.nowMs }
    this.#world.count('ota-publish env undo')
    await secret!.undo(undo.argv.includes('--force'))
  }

  #nodesOf({ node }: Screen, problem: Problem): readonly Server[] {
    const isNamed = ({ key }: Server): boolean => toZ32(key!) === (problem.node?.key ?? toZ32(key!))
    return node === null ? this.#world.machines.filter(isNamed) : [node]
  }

  #checkWorks(screen: Screen): void {
    const world = this.#world
    const { changes, online, isOldBroken, checker } = world
    const offer = screen.problems
      .flatMap(({ remedies }) => remedies)
      .find(({ kind, purpose }) => kind === 'widen-all' && purpose.includes('every node'))
    // A rollback lacks the route that the second build has added.
    const lacksRoute = changes.missingRoute === 500 && checker.releases.length > 3
    const isOldFailing = isOldBroken || lacksRoute || changes.defectMs !== null
    if (offer !== undefined && !isOldFailing) world.fail('works', screen, offer.purpose)
    if (offer?.purpose.includes('which works') === true) world.count('only the old version fails')
    const isPlain = changes.readsEdges && changes.forMs === 0 && changes.actions.length === 0
    if (!isPlain || screen.node !== null || checker.releases.length > 2) return
    const on = (seq: number) => online.filter(({ runs }) => world.seqOf(runs) === seq)
    const isBroken = (node: Server): boolean => this.#truthOf(node).troubledForMs > comparedMs
    const isProven = (node: Server): boolean =>
      world.network.nowMs - (appOf(node).workedOnMs.get(node.runs!) ?? 0) > comparedMs
    // A canary that is still starting has shown nothing.
    const areAllUp = on(1).length + on(2).length === online.length
    const isDue =
      areAllUp &&
      on(1).length > 0 &&
      on(1).every(isBroken) &&
      on(2).length > 0 &&
      on(2).every(isProven)
    const isAdmitted = checker.releases[1]!.isImmediate || world.isCompleted
    if (isDue && !isAdmitted && offer === undefined)
      world.fail('works', screen, `the release is not offered: ${screen.lines[0]}`)
  }

  #checkStale(screen: Screen): void {
    const { network, changes } = this.#world
    const id = `${screen.command} ${screen.node?.name}`
    const shown = this.#shown.get(id) ?? { atMs: network.nowMs, ids: new Set<string>() }
    const hasOnlyRequests = changes.web === 'requests' && changes.worker === 'none'
    for (const problem of screen.problems) {
      if (problem.severity !== 'critical' || !['errors', 'outage'].includes(problem.kind)) continue
      const nodes = this.#nodesOf(screen, problem)
      const isOver = (node: Server): boolean =>
        node.node !== null && appOf(node).failedMs < shown.atMs - readingMs
      const isNew = problem.text.includes('requests fail ') && !shown.ids.has(problemId(problem))
      if (isNew && nodes.every(isOver)) this.#world.fail('stale', screen, `over: ${problem.text}`)
      const isRebooted = (node: Server): boolean =>
        node.node !== null && appOf(node).failedMs < this.#bootMs.get(node)!
      if (
        hasOnlyRequests &&
        !changes.hasSlowQuery &&
        !this.#world.isDown &&
        nodes.every(isRebooted)
      )
        this.#world.fail('stale', screen, `from before the boot: ${problem.text}`)
      shown.ids.add(problemId(problem))
    }
    this.#shown.set(id, { ...shown, atMs: network.nowMs })
  }

  #checkRecovered(screen: Screen): void {
    const { changes, machines, network, checker, rejecting } = this.#world
    const isPlain =
      changes.web === 'probe' && changes.worker === 'none' && changes.defectMs === null
    const isWanted = checker.releases.length === 2 && !checker.releases[1]!.isAborted
    if (!isPlain || !isWanted || rejecting.size > 0 || this.#world.isOldBroken) return
    const isWell = (node: Server): boolean =>
      network.nowMs - (this.#troubledMs.get(node) ?? 0) > recoveredMs
    const claim = screen.lines.find((line) => /stuck on|the rollback failed/.test(line))
    if (claim !== undefined && (screen.node === null ? machines : [screen.node]).every(isWell))
      this.#world.fail('stale', screen, claim)
  }

  #checkRelapse(screen: Screen): void {
    const { machines, network, isDown } = this.#world
    const id = `${screen.command} ${screen.node?.name}`
    const outage = screen.problems.find(({ kind, node }) => kind === 'outage' && node === null)
    if (outage === undefined || isDown) return
    if (outage.severity === 'warning') return void this.#overMs.set(id, network.nowMs)
    const overMs = (this.#overMs.get(id) ?? -Infinity) - gossipMs
    if (machines.every((node) => (this.#troubledMs.get(node) ?? 0) < overMs))
      this.#world.fail('stale', screen, `it has returned: ${outage.text}`)
  }

  #checkUndo(screen: Screen, problem: Problem): void {
    const world = this.#world
    const { secret, network } = world
    const nodes = this.#nodesOf(screen, problem)
    const [first] = problem.remedies
    const last = secret?.changes.at(-1)
    if (problem.remedies.some(isUndo)) {
      const isHeard = network.nowMs - (last?.atMs ?? 0) > gossipMs
      if (isHeard && !isWrong({ [secretName]: last?.value ?? '' }))
        world.fail('undo', screen, `the last change is harmless: ${problem.text}`)
      if (screen.node === null && secret!.refusal !== null)
        world.fail('undo', screen, `${secret!.refusal}: ${problem.text}`)
    }
    if (secret === null || problem.kind !== 'errors' || problem.severity !== 'critical') return
    if (nodes.every((node) => isWrong(appOf(node).variables?.env))) {
      world.count('a wrong secret is shown')
      const other = problem.remedies.find(({ kind }) => ofVersions.has(kind))
      if (other !== undefined) world.fail('undo', screen, `${other.command}: ${problem.text}`)
      if (!problem.text.includes(secretName)) world.fail('undo', screen, `unnamed: ${problem.text}`)
      const canUndo = this.#undone === null && secret.refusal === null
      if (screen.node === null && canUndo && !isUndo(first!))
        world.fail('undo', screen, `${first!.command} comes first: ${problem.text}`)
    }
    const isRolledBack = world.checker.releases.length === 3 && world.isOldBroken
    if (!isRolledBack || !nodes.every(({ runs }) => world.seqOf(runs) === 3)) return
    world.count('a harmful rollback is shown')
    if (first!.kind !== 'go-forward')
      world.fail('undo', screen, `${first!.command} comes first: ${problem.text}`)
  }

  #checkTrial(screen: Screen): void {
    const { secret, machines, network } = this.#world
    const leak = screen.lines.find((line) => line.includes(secretMark))
    if (leak !== undefined) this.#world.fail('trial', screen, leak)
    const [first, ...later] = secret?.changes ?? []
    const [change, next] = later
    if (screen.command === '--wait' || change === undefined || change.isForced || next) return
    const isTrying = (node: Server): boolean => {
      const { value, sinceMs = 0 } = this.#values.get(node) ?? {}
      const isNew = value !== first!.value && value === appOf(node).variables!.env?.[secretName]
      return value !== undefined && isNew && network.nowMs - sinceMs < trialMs
    }
    if (!(screen.node === null ? machines : [screen.node]).some(isTrying)) return
    this.#world.count('variables on trial')
    if (!screen.lines.some((line) => line.startsWith('variables') && line.includes(secretName)))
      this.#world.fail('trial', screen, `the variable is not named: ${screen.lines[0]}`)
  }
}

function isUndo({ kind }: Remedy): boolean {
  return kind === 'undo-variables'
}

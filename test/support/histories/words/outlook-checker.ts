/**
 * The rules for the outlook with which `status` and `--wait` begin. They read the text, and compare it
 * with what people have done and with what the nodes do afterwards.
 *
 * - `outlook`: an open rollout has one, and only the count of nodes and critical problems precede it. It uses no special terms.
 * - `by-itself`: if the rollout is said to go on by itself, nobody has stopped it, and it moves, whatever is down.
 * - `waits`: if it is only said to wait, it moves once every machine is up and the outage is over. An outage
 *   that it waits for is real, and has its duration.
 * - `person`: if it is said to need a person, it does not complete until someone acts or the cause ends.
 * - `spread`: the recommended command does not spread a release that a node has found worse. `widen --all`
 *   skips every check, so it is recommended only for a release that has passed and has not shown a defect.
 */
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { Secret } from './secret.ts'
import type { NodeTruth } from './truth.ts'
import type { Server } from '../server.ts'
import type { Screen, WordsWorld } from './types.ts'
import type { WordsApp } from './words-app.ts'

const outlookLine =
  /^outlook +(\S+) (goes on by itself|needs a person|waits for|cannot go on yet):? (.+)/
const openRollout =
  /^rollout +\S+ (?!.*(?:complete|aborted|replaced|unknown|not being rolled out))\w/
const specialTerms =
  /\b(?:stage|stall|halt|h[eo]ld|block(?! height)|bak(?:e|ing)|fill|brake|widen|signer|quarantin|shadow|trial)/
const spreads = /ota-publish (?:widen|resume|revoke)|ota-node (?:apply|unhold)/

const longWait = 'for a few hours at most'

/** A statement or a report has reached every screen by then. */
const knownMs = 30 * SECOND
/** A node has compared the app again by then. */
const outageOverMs = 5 * MINUTE
/** Longer than a canary without traffic is watched, which is the longest step without an event. */
const quietMs = 20 * MINUTE

type SecretWorld = WordsWorld & { readonly secret: Secret | null }

interface Claim {
  readonly screen: Screen
  readonly label: string
  readonly verdict: string
  readonly needsPerson: boolean
  readonly line: string
  readonly sinceMs: number
}

/** The screen's lines without the count of nodes, and without the outlook and its command. */
export function withoutOutlook(screen: Pick<Screen, 'lines'>): readonly string[] {
  const lines = screen.lines.filter((line) => !line.startsWith('nodes '))
  const start = lines.findIndex((line) => outlookLine.test(line))
  const end = lines.findIndex((line, index) => index > start && !line.startsWith(' '))
  return start < 0 ? lines : lines.filter((_, index) => index < start || (end >= 0 && index >= end))
}

export class OutlookChecker {
  readonly #world: SecretWorld
  readonly #truthOf: (node: Server) => NodeTruth
  /** What each screen says now. */
  readonly #claims = new Map<string, Claim>()
  /** The lasting claims that a person is needed, since the last command or change of the world. */
  readonly #needs = new Map<string, Claim>()
  /** Since when each screen has broken a rule that allows for gossip. */
  readonly #wrongMs = new Map<string, number>()
  #situation = ''
  #changedMs = 0
  #movedMs = 0
  #hasPassed = false
  #hasShownDefect = false

  constructor(world: SecretWorld, truthOf: (node: Server) => NodeTruth) {
    this.#world = world
    this.#truthOf = truthOf
  }

  /** Whether the publisher has been promised a step that has yet to be seen. */
  get isWaiting(): boolean {
    return this.#claims.get('ota-publish status')?.needsPerson === false && !this.#isExcused
  }

  /** A person has acted, or a cause may have ended. */
  onChange(): void {
    this.#changedMs = this.#world.network.nowMs
    this.#needs.clear()
  }

  onEvent(seq: number, event: string, { state, result }: Readonly<Record<string, unknown>>): void {
    this.#hasPassed ||= seq > 1 && (state === 'passed' || state === 'committed' || result === 'ok')
    if (seq < 2 || event === 'guards') return
    this.#movedMs = this.#world.network.nowMs
    if (event !== 'completed') return
    for (const { screen, label, line } of this.#needs.values())
      if (label === `${seq}.0.0`) this.#world.fail('person', screen, `it has completed: ${line}`)
  }

  check(screen: Screen): void {
    if (screen.command === 'ota-node why') return
    this.#noteSituation()
    const { nowMs } = this.#world.network
    const id = screen.node ? `${screen.command} ${screen.node.name}` : screen.command
    const index = screen.lines.findIndex((line) => outlookLine.test(line))
    this.#checkPlace(screen, index)
    this.#checkWiden(screen, id)
    const [line = '', label = '', verdict] = outlookLine.exec(screen.lines[index] ?? '') ?? []
    if (verdict === undefined) return void this.#claims.delete(id)
    const needsPerson = verdict === 'needs a person'
    const last = this.#claims.get(id)
    const isSame = last?.label === label && last.verdict === verdict
    // The end of that wait is a step, although no node logs it.
    if (last?.line.includes(longWait) === true && !line.includes(longWait)) this.#movedMs = nowMs
    const claim = {
      screen,
      label,
      verdict,
      needsPerson,
      line,
      sinceMs: isSame ? last.sinceMs : nowMs
    }
    this.#claims.set(id, claim)
    this.#world.count(`${verdict} on ${screen.command}`)
    const isLasting = nowMs - Math.max(claim.sinceMs, this.#changedMs) >= knownMs
    if (needsPerson && isLasting) this.#needs.set(id, claim)
    const recommended = screen.lines[index + 1] ?? ''
    if (needsPerson && !/^ +.*, run: \S/.test(recommended))
      this.#world.fail('outlook', screen, `no command: ${line}`)
    const isSpread = needsPerson && spreads.test(recommended) && this.#isFoundWorse(label)
    if (this.#lasts(`spread ${id}`, isSpread)) this.#world.fail('spread', screen, recommended)
    const stop = needsPerson ? null : this.#whyStopped(label)
    if (this.#lasts(`stop ${id}`, stop !== null))
      this.#world.fail('by-itself', screen, `${stop}: ${line}`)
    if (!needsPerson) this.#checkWait(claim, id)
  }

  #checkWait(claim: Claim, id: string): void {
    const { screen, verdict, line } = claim
    const { network, isDown, isOldBroken, changes } = this.#world
    const isPromise = verdict === 'goes on by itself'
    const stillMs = network.nowMs - Math.max(this.#movedMs, this.#changedMs, claim.sinceMs)
    if ((isPromise || !this.#isExcused) && stillMs > this.#quietMsOf(claim))
      this.#world.fail(isPromise ? 'by-itself' : 'waits', screen, `nothing happens: ${line}`)
    const isOutage = line.includes('the outage to end')
    const looksLikeOne = isDown || isOldBroken || changes.defectMs !== null || changes.hasSecret
    if (this.#lasts(`outage ${id}`, isOutage && !looksLikeOne, outageOverMs))
      this.#world.fail('waits', screen, `there is no outage: ${line}`)
    const isUndated = isOutage && isDown && screen.node === null && !/ so far| ago/.test(line)
    if (this.#lasts(`undated ${id}`, isUndated, outageOverMs))
      this.#world.fail('waits', screen, `no duration: ${line}`)
  }

  #checkWiden(screen: Screen, id: string): void {
    const { online, isDown, changes } = this.#world
    this.#hasShownDefect ||= online.some(
      (node) =>
        !isDown &&
        changes.defectMs !== null &&
        this.#world.seqOf(node.runs) === 2 &&
        (node.app as WordsApp).fails(node.runs!) &&
        this.#truthOf(node).failingSinceMs !== null
    )
    const first = screen.problems
      .map(({ remedies }) => remedies[0]!)
      .find(({ kind }) => kind === 'widen-all')
    if (first !== undefined && !this.#hasPassed)
      this.#world.fail('spread', screen, `it has not passed: ${first.purpose}`)
    if (this.#lasts(`widen ${id}`, first !== undefined && this.#hasShownDefect))
      this.#world.fail('spread', screen, `it has failed requests: ${first?.purpose}`)
  }

  #checkPlace(screen: Screen, index: number): void {
    const { lines } = screen
    const open = lines.find((line) => openRollout.test(line))
    if (index < 0 && open !== undefined) this.#world.fail('outlook', screen, `missing: ${open}`)
    if (index < 0) return
    const before = lines.slice(0, index).find((line) => !/^(?:nodes|PROBLEM| )/.test(line))
    const after = lines.slice(index).find((line) => line.startsWith('PROBLEM'))
    const misplaced = before ?? after
    if (misplaced !== undefined) this.#world.fail('outlook', screen, `misplaced: ${misplaced}`)
    if (specialTerms.test(lines[index]!))
      this.#world.fail('outlook', screen, `a special term: ${lines[index]}`)
  }

  #noteSituation(): void {
    const { isDown, machines, secret } = this.#world
    const situation = [
      isDown,
      secret?.changes.length,
      ...machines.map(({ node }) => node === null)
    ].join()
    if (situation !== this.#situation) this.onChange()
    this.#situation = situation
  }

  /** What the rollout waits for has not happened. A broken old version cannot be told from an outage. */
  get #isExcused(): boolean {
    const { isDown, isOldBroken, machines, changes } = this.#world
    const failsOnBoth = isOldBroken && changes.defectMs !== null
    return isDown || failsOnBoth || machines.some(({ node }) => node === null)
  }

  /** What keeps the release from completing until a person acts, or null. */
  #whyStopped(label: string): string | null {
    const { checker, online } = this.#world
    const release = checker.releases.at(-1)!
    if (label !== `${release.seq}.0.0`) return null
    if (release.isHalted) return 'it is halted'
    const lacking = online.filter(({ app }) => app.pointer?.release !== release.name)
    return release.isPaused && lacking.some((node) => !this.#isHeld(node)) ? 'it is paused' : null
  }

  #isHeld(node: Server): boolean {
    return node.isHeld || node.app.isDiskFull || this.#world.rejecting.has(node)
  }

  /** How long nothing may happen. A canary that its operator holds back is skipped after hours. */
  #quietMsOf({ line }: Claim): number {
    const isHeld = this.#world.online.some((node) => this.#isHeld(node))
    return isHeld && line.includes(longWait) ? 3 * HOUR : quietMs
  }

  #isFoundWorse(label: string): boolean {
    const { online } = this.#world
    return label === '2.0.0' && online.some((node) => this.#truthOf(node).doubtsRelease)
  }

  /** Whether the condition has held for long enough that the screen could know better. */
  #lasts(id: string, holds: boolean, limitMs = knownMs): boolean {
    const { nowMs } = this.#world.network
    if (!holds) this.#wrongMs.delete(id)
    else if (!this.#wrongMs.has(id)) this.#wrongMs.set(id, nowMs)
    return holds && nowMs - Math.max(this.#wrongMs.get(id)!, this.#changedMs) >= limitMs
  }
}

/**
 * A person who runs the commands that the screens suggest. The rule `hint`: the reader may run each
 * command, it is accepted, and it does what the hint says. So does `apply` if it says "starts now".
 */
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { findStoredRelease } from '../../../../lib/core/trust/state/derive-state.ts'
import { fromZ32, toZ32 } from '../../../../lib/core/trust/z32.ts'
import { activeBlockers, draftControl } from '../../../../lib/publisher/drafts/control.ts'
import {
  whyAbortMovesNothing,
  whyResumeMovesNothing,
  whyWidenMovesNothing
} from '../../../../lib/publisher/release/idle-controls.ts'
import { fleetHistory, selectRollback } from '../../../../lib/publisher/release/select.ts'
import {
  hasOpenQuestion,
  isStoppedByOutput
} from '../../../../lib/publisher/release/stopped-by-output.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import type { Published } from '../published.ts'
import type { Server } from '../server.ts'
import type { WordsApp } from './words-app.ts'
import type { Screen, WordsWorld } from './types.ts'

interface Hint {
  readonly command: string
  readonly line: string
  readonly screen: Screen
}

const commandPattern =
  /ota-(?:publish|node) [a-z-]+(?: (?:clear|--to \w+|--exclude \w+|--[a-z-]+|[a-z\d]{8}\b|server-\d+))*/g

export function hintsOf(screen: Screen): readonly Hint[] {
  return [...screen.lines, ...(screen.alternatives ?? [])].flatMap((line) =>
    [...line.matchAll(commandPattern)].map(([command]) => ({ command, line, screen }))
  )
}

const changesSomething =
  /^ota-(?:publish (?:abort|widen|resume|rollback)|node (?:apply|rollback|unhold|quarantine clear))/
/** A node may not have heard of a statement yet. */
const gossipMs = 10 * SECOND
/** A download, a turn, and the start timeout of a switch that is under way. */
const beginMs = 150 * SECOND
const startsNowMs = 45 * SECOND
/** The plan of a large fleet spreads its nodes over this time. */
const spreadMs = 10 * MINUTE
const commandsMax = 3

export class HintReader {
  readonly #world: WordsWorld
  readonly #random: SeededRandom
  /** When the reader runs each command, if it is still suggested then. */
  readonly #dueMs = new Map<string, number>()
  /** Since when each command has been suggested without a break. */
  #shownMs = new Map<string, number>()
  /** Since when each suggested command would be refused, or have no effect. */
  #idleMs = new Map<string, number>()
  #expected: { readonly hint: Hint; readonly byMs: number; readonly isMet: () => boolean }[] = []
  #commands = 0

  constructor(world: WordsWorld) {
    this.#world = world
    this.#random = new SeededRandom(world.seed + 0x4ead_0000)
  }

  get isWaiting(): boolean {
    return this.#expected.length > 0
  }

  /** Another command or event may rightly keep the last command from its effect. */
  onDisturbance(): void {
    this.#expected = []
  }

  /** Checks the hints as far as that is possible without running them. Returns one that is due. */
  read(screens: readonly Screen[]): Hint | undefined {
    const world = this.#world
    const { nowMs } = world.network
    this.#expected = this.#expected.filter(({ isMet }) => !isMet())
    for (const { hint, byMs } of this.#expected)
      if (nowMs > byMs) world.fail('hint', hint.screen, `without effect: ${hint.line}`)
    const hints = screens.flatMap(hintsOf)
    const idleMs = new Map<string, number>()
    const obstacles = new Map<string, string | null>()
    for (const hint of hints) {
      const id = idOf(hint)
      if (!obstacles.has(id)) obstacles.set(id, this.#obstacleOf(hint))
      if (obstacles.get(id) === null) continue
      idleMs.set(id, this.#idleMs.get(id) ?? nowMs)
      if (nowMs - idleMs.get(id)! >= gossipMs)
        world.fail('hint', hint.screen, `${obstacles.get(id)}: ${hint.line}`)
    }
    this.#idleMs = idleMs
    this.#shownMs = new Map(hints.map(idOf).map((id) => [id, this.#shownMs.get(id) ?? nowMs]))
    if (!world.changes.followsHints || this.isWaiting || this.#commands >= commandsMax) return
    return hints
      .filter((hint) => changesSomething.test(hint.command) && !idleMs.has(idOf(hint)))
      .find(
        (hint) => nowMs >= Math.max(this.#dueMsOf(hint), this.#shownMs.get(idOf(hint))! + SECOND)
      )
  }

  async run(hint: Hint): Promise<void> {
    const world = this.#world
    const [program, verb = ''] = hint.command.split(' ')
    this.#commands++
    this.#dueMs.set(idOf(hint), Infinity)
    world.log(`the reader of ${hint.screen.command} runs ${hint.command}`)
    world.count(`${program} ${verb}`)
    if (program === 'ota-node') await this.#runOnNode(hint, verb)
    else if (verb === 'rollback') await this.#rollBack(hint)
    else await this.#control(hint, verb as 'abort' | 'widen' | 'resume')
  }

  /** Nobody has suggested it, so it may be refused. But its answer must be true. */
  async applyNow(server: Server): Promise<void> {
    const release = this.#world.checker.releases[1]!
    const screen = { command: 'ota-node status', node: server, lines: [], problems: [] } as const
    const command = `ota-node apply ${release.name.slice(0, 8)} --now`
    await this.#apply({ command, line: `${command} says "starts now"`, screen }, server)
  }

  /** People mostly leave a rollout alone, or the later stages of an incident would never be seen. */
  #dueMsOf(hint: Hint): number {
    const id = idOf(hint)
    if (!this.#dueMs.has(id)) {
      const isIgnored = this.#random.next() < (/abort|node rollback/.test(hint.command) ? 0.7 : 0.2)
      const waitMs = isIgnored ? Infinity : SECOND * 300 ** this.#random.next()
      this.#dueMs.set(id, this.#world.network.nowMs + waitMs)
    }
    return this.#dueMs.get(id)!
  }

  /** What the publisher's own checks have against a command. */
  #obstacleOf(hint: Hint): string | null {
    const { isPrivate, screens, team } = this.#world
    const [program, verb] = hint.command.split(' ')
    if (program === 'ota-node') return null
    if (!isPrivate && hint.screen.node !== null) return 'an operator has no keys'
    if (!isPrivate && (verb === 'logs' || verb === 'why')) return 'the node shares no output'
    const { authority, pool, clock } = team.laptop.process!
    const { trustState } = authority
    const fleet = { trustState, pool, nowMs: clock.wallMs(), statuses: screens.statuses }
    if (verb === 'rollback') {
      try {
        const to = this.#releaseOf(hint)?.name ?? null
        const { current, target } = selectRollback(fleetHistory(fleet, true), 'stable', to)
        return current === target ? 'it is already rolled back' : null
      } catch (error) {
        return refusalOf(error)
      }
    }
    if (!changesSomething.test(hint.command)) return null
    const release = findStoredRelease(trustState, fromZ32(this.#releaseOf(hint)!.name))!
    if (verb === 'abort') return whyAbortMovesNothing(fleet, release)
    if (verb === 'resume') return whyResumeMovesNothing(fleet, release)
    if (isStoppedByOutput(trustState, release.id, fleet))
      return whyResumeMovesNothing(fleet, release)
    if (hasOpenQuestion(release.id, fleet)) return null
    return whyWidenMovesNothing(fleet, release, stageOf(hint))
  }

  async #control(hint: Hint, wanted: 'abort' | 'widen' | 'resume'): Promise<void> {
    const { team, nodes, network, screens } = this.#world
    const release = this.#releaseOf(hint)!
    const { authority, pool } = team.laptop.process!
    const { trustState } = authority
    const known = findStoredRelease(trustState, fromZ32(release.name))!
    const fleet = { pool, statuses: screens.statuses }
    const acceptsOutput = wanted === 'widen' && isStoppedByOutput(trustState, known.id, fleet)
    const action = acceptsOutput ? 'resume' : wanted
    const excluded = nodes.filter(({ key }) => hint.command.includes(shortKey(key!)))
    const inForce = activeBlockers(trustState, known.id, { brakes: [], disputes: [] })
    const { body } = draftControl(trustState, known, {
      action,
      acceptsOutput,
      acceptsGuesses: action === 'widen' && hasOpenQuestion(known.id, fleet),
      reason: '',
      floor: { tag: 'none' },
      stage: stageOf(hint),
      inForce,
      lifts: wanted === 'resume' ? inForce.map(({ id }) => id) : [],
      exclude: excluded.map(({ key }) => key!),
      nowMs: network.nowMs
    })
    if (body.tag !== 'control') throw new Error('a control is drafted')
    const { head: _head, ...fields } = body.control
    await team.control(release, fields)
    release.resumes = fields.resume
    release.isAborted ||= action === 'abort'
    release.isImmediate ||= action === 'widen' && stageOf(hint) === 'all'
    if (action === 'resume') release.isPaused = release.isHalted = false
    const fromMs = network.nowMs
    const others = this.#willing.filter(
      (one) => one.runs !== release.name && !excluded.includes(one)
    )
    if (action === 'abort')
      for (const node of nodes.filter(({ app }) => app.pointer?.release === release.name))
        this.#expect(hint, beginMs, () => hasLeft(node, release.name, fromMs))
    else if (others.length > 0) {
      // After a pause, the others still wait for the canary that had begun.
      const next = hint.line.includes('to end the pause') ? this.#world.online : others
      this.#expect(hint, beginMs, () => next.some((node) => hasBegun(node, release, fromMs)))
    }
  }

  async #rollBack(hint: Hint): Promise<void> {
    const { team, checker, network } = this.#world
    const [current, target] = [checker.releases.at(-1)!, this.#releaseOf(hint)]
    await team.rollBack({ to: target?.name ?? null })
    const [release, fromMs] = [checker.releases.at(-1)!, network.nowMs]
    const isRight = target ? release.build === target.build : release.build !== current.build
    if (!isRight) this.#world.fail('hint', hint.screen, `other files are published: ${hint.line}`)
    if (this.#willing.length > 0)
      this.#expect(hint, beginMs, () =>
        this.#world.online.some((node) => hasBegun(node, release, fromMs))
      )
  }

  async #runOnNode(hint: Hint, verb: string): Promise<void> {
    const world = this.#world
    const named = world.nodes.find(({ name }) => hint.line.includes(`to let ${name} install`))
    const server = named ?? hint.screen.node ?? this.#namedNode(hint)
    if (server.node === null) return
    const [release, fromMs] = [server.app.pointer!.release, world.network.nowMs]
    let refusal: string | null = null
    if (verb === 'apply') refusal = await this.#apply(hint, server)
    else if (verb === 'unhold') await server.setHold(false)
    else if (verb === 'quarantine') {
      const cleared = this.#releaseOf(hint)!
      await server.node.clear(cleared.name)
      world.rejecting.delete(server)
      this.#expect(hint, beginMs, () => hasBegun(server, cleared, fromMs))
    } else {
      world.rejecting.add(server)
      const answer = await world.answerOf(server.node.rollback())
      if (typeof answer === 'string') refusal = answer
      else if (answer.from !== release) refusal = 'it rejects another release than the running one'
      else this.#expect(hint, beginMs, () => hasLeft(server, release, fromMs))
    }
    if (refusal !== null) world.fail('hint', hint.screen, `refused, ${refusal}: ${hint.line}`)
  }

  /** Returns the refusal, if any. */
  async #apply(hint: Hint, server: Server): Promise<string | null> {
    const world = this.#world
    const release = this.#releaseOf(hint) ?? world.checker.releases.at(-1)!
    const [now, fromMs] = [hint.command.includes('--now'), world.network.nowMs]
    const answer = await world.answerOf(
      server.node!.apply(release.name, { now, skipWindow: false })
    )
    if (typeof answer === 'string') return answer
    world.log(`apply waits for ${answer.waits}`)
    if (answer.waits === null)
      this.#expect(hint, now ? startsNowMs : beginMs, () => hasBegun(server, release, fromMs))
    return null
  }

  /** The node whose problem has the hint. */
  #namedNode({ screen, command }: Hint): Server {
    const problem = screen.problems.find(({ remedies }) =>
      remedies.some((one) => one.command === command)
    )
    return this.#world.nodes.find(({ key }) => toZ32(key!) === problem?.node?.key)!
  }

  /** The members that nothing on their own machine keeps from a release. */
  get #willing(): readonly Server[] {
    const { online, rejecting } = this.#world
    return online.filter((node) => !node.isHeld && !node.app.isDiskFull && !rejecting.has(node))
  }

  #releaseOf({ command }: Hint): Published | undefined {
    return this.#world.checker.releases.find(({ name }) => command.includes(name.slice(0, 8)))
  }

  #expect(hint: Hint, withinMs: number, isMet: () => boolean): void {
    const { network, changes } = this.#world
    const isSpread = changes.rollout === 'staged' && !hint.command.endsWith('--now')
    this.#expected.push({ hint, byMs: network.nowMs + withinMs + (isSpread ? spreadMs : 0), isMet })
  }
}

const idOf = ({ command, screen }: Hint): string => `${screen.node?.name} ${command}`
const shortKey = (key: Uint8Array): string => toZ32(key).slice(0, 8)

function stageOf({ command }: Hint): number | 'all' {
  return command.includes('--all') ? 'all' : Number(/--to (\d+)$/.exec(command)?.[1] ?? 0)
}

export function refusalOf(error: unknown): string {
  if (!isOtaError(error)) throw error
  return `${error.code} ${error.message}`
}

function hasBegun({ app }: Server, { name }: Published, fromMs: number): boolean {
  return app.pointer?.release === name || ((app as WordsApp).workedOnMs.get(name) ?? 0) >= fromMs
}

function hasLeft({ app }: Server, release: string, fromMs: number): boolean {
  const started = [...(app as WordsApp).workedOnMs].filter(([, atMs]) => atMs >= fromMs)
  return app.pointer?.release !== release || started.some(([other]) => other !== release)
}

/**
 * An incident in which people read `status`, `why` and `--wait` at every step, and follow the hints.
 * `words-checker.ts`, `evidence-checker.ts` and `hint-reader.ts` have the rules.
 */
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import type { IncidentAction } from '../incident-checker.ts'
import { drawIncidentHistory, IncidentWorld } from '../incident-history.ts'
import type { Process } from '../network.ts'
import { NodeHost, type Server } from '../server.ts'
import { keyring } from '../variables-wiring.ts'
import { withDatedEvents } from './dated-events.ts'
import { EvidenceChecker } from './evidence-checker.ts'
import { HintReader, refusalOf } from './hint-reader.ts'
import { OutlookChecker } from './outlook-checker.ts'
import { Screens } from './screens.ts'
import { Secret } from './secret.ts'
import {
  obstacles,
  secretActions,
  type Screen,
  type WordsAction,
  type WordsHistory,
  type WordsWorld
} from './types.ts'
import { WordsApp } from './words-app.ts'
import { WordsChecker } from './words-checker.ts'

/** Two in five have the events of `dated-events.ts`. */
export function drawWordsHistory(seed: number): WordsHistory {
  const history = drawIncidentWords(seed)
  return seed % 5 === 4 || seed % 5 === 0 ? withDatedEvents(history) : history
}

export function drawIncidentWords(seed: number): WordsHistory {
  const random = new SeededRandom(seed + 0x3042_0000)
  const pick = <const T>(...values: T[]): T => values[Math.floor(random.next() * values.length)]!
  const upTo = (mostMs: number): number => Math.round(SECOND * (mostMs / SECOND) ** random.next())
  const incident = drawIncidentHistory(seed)
  const hasSlowQuery = pick(true, false, false, false, false, false)
  const obstacle = { action: pick(...obstacles), afterMs: upTo(10 * MINUTE) }
  const apply = { action: 'apply-now', afterMs: upTo(3 * MINUTE) } as const
  const rollback = { action: 'rollback', afterMs: 20 * SECOND + upTo(3 * MINUTE) } as const
  const { steps } = incident
  const actions = pick<WordsHistory['actions']>(
    [],
    steps,
    steps,
    [...steps, obstacle],
    [obstacle, apply],
    [rollback]
  )
  const isRollback = actions[0] === rollback
  // A disk that fills later would find the release downloaded.
  const isFullEarly = actions[0] === obstacle && obstacle.action === 'full-disk'
  return {
    ...incident,
    ...(hasSlowQuery && { web: 'none', worker: 'none' }),
    ...(isRollback && { from: pick('completion', incident.from) }),
    hasSlowQuery,
    coldMs: pick(0, 0, 0, 30, 110) * SECOND,
    followsHints: pick(true, false),
    actions: isFullEarly ? [{ ...obstacle, afterMs: 0 }, apply] : actions,
    actionsFrom: isFullEarly ? 'release' : isRollback ? 'outage' : 'steps'
  }
}

const observeMs = 2 * SECOND
/** The screens are read after every event, and otherwise as often as a node measures. */
const readMs = 10 * SECOND
/** For this long after the start and the end of an outage, `readsEdges` reads them at every step. */
const edgeMs = 50 * SECOND
/** Everything is read for this long after the last event. */
const aftermathMs = 5 * MINUTE
/** Longer than any outage. A bad release beside a broken old version would go on for hours. */
const limitMs = 30 * MINUTE

class ReadWorld extends IncidentWorld implements WordsWorld {
  declare readonly changes: WordsHistory
  readonly words: WordsChecker = new WordsChecker(this)
  readonly evidence: EvidenceChecker = new EvidenceChecker(this, (node) => this.words.truthOf(node))
  readonly secret: Secret | null
  readonly screens: Screens = new Screens(this)
  readonly rejecting = new Set<Server>()
  /** The first violation of each rule on each kind of screen. */
  readonly violations = new Map<string, string>()
  logsScreens = false
  lastEventMs = 0
  readonly #reader: HintReader = new HintReader(this)
  readonly #outlooks = new OutlookChecker(this, (node) => this.words.truthOf(node))
  readonly #logged = new Map<string, string>()
  #readMs = 0
  #edgeMs = -Infinity
  #isActing = false

  constructor(history: WordsHistory) {
    super(history)
    this.secret = history.hasSecret ? new Secret(this) : null
  }

  get isPrivate(): boolean {
    return this.changes.followers === 0 && this.changes.rollout !== 'open'
  }

  get machines(): readonly Server[] {
    return this.network.hosts.filter((host) => host instanceof NodeHost)
  }

  get isOver(): boolean {
    const sinceMs = Math.max(this.lastEventMs, this.endMs ?? 0)
    const isWaiting = this.#reader.isWaiting || this.#outlooks.isWaiting
    return this.network.nowMs > sinceMs + aftermathMs && !isWaiting
  }

  fail(rule: string, { command, node }: Screen, text: string): void {
    const violation = `${rule}: ${command}${node ? ` on ${node.name}` : ''}: ${text.trim()}`
    if (this.violations.has(`${rule} ${command}`)) return
    this.violations.set(`${rule} ${command}`, violation)
    this.log(`VIOLATION ${violation}`)
  }

  /** A release that goes forward again has the second build, which the migration suits. */
  override fails(release: string, ageMs: number): boolean {
    const { defectMs } = this.changes
    if (this.buildOf(release).number === 1) return this.isDown || this.isOldBroken
    return this.isDown || ageMs >= (defectMs ?? NaN)
  }

  override createApp(server: Server): WordsApp {
    return Object.assign(new WordsApp(server, this), { plan: { handover: this.changes.handover } })
  }

  override async equip(server: Server, process: Process) {
    const { deps, options } = await super.equip(server, process)
    const app = server.app as WordsApp
    const processFaults = () => {
      const processes = app.troubles.map((trouble) => ({ ...trouble, dueMs: null, exit: '' }))
      return processes.length === 0 ? {} : { processes }
    }
    const findServiceError = async () => {
      const isRecent = this.isDown || this.network.nowMs - (this.endMs ?? 0) < MINUTE
      const hasBegun = this.isDown || this.network.nowMs > (this.endMs ?? Infinity)
      const isPrinted = this.changes.isWordingKnown && !this.changes.hasSlowQuery
      return isRecent && hasBegun && isPrinted ? { error: 'ECONNREFUSED' } : null
    }
    this.words.forgetVerdict(server)
    this.evidence.onBoot(server)
    const variables = await app.variables?.connect(process.clock, () => process.isAlive)
    return {
      deps: { ...deps, processFaults, findServiceError, ...(variables && { variables }) },
      options: { ...options, ...(variables && { keyring }) }
    }
  }

  /** The first release starts with the right value. */
  override async join(...args: Parameters<IncidentWorld['join']>) {
    if (this.secret?.changes.length === 0) await this.secret.change('right-secret', true)
    return await super.join(...args)
  }

  protected override setDown(isDown: boolean): void {
    super.setDown(isDown)
    if (this.changes.readsEdges) this.#edgeMs = this.network.nowMs
  }

  override onEvent(server: Server, event: string, facts: Readonly<Record<string, unknown>>): void {
    super.onEvent(server, event, facts)
    const seq = this.seqOf(facts['release'])
    if (seq > 1 && event !== 'guards') this.lastEventMs = this.network.nowMs
    this.words.onEvent(server, seq, event, facts)
    this.#outlooks.onEvent(seq, event, facts)
  }

  override async passUntil(isDone: () => boolean, ms: number): Promise<void> {
    const { network } = this
    const endMs = network.nowMs + ms
    while (network.nowMs < endMs && !isDone()) {
      await network.run(Math.min(observeMs, endMs - network.nowMs))
      if (this.checker.releases.length < 2) continue
      for (const node of this.machines) this.words.truthOf(node).observe()
      this.evidence.observe()
      const isEdge = network.nowMs < this.#edgeMs + edgeMs
      if (isEdge || this.lastEventMs >= this.#readMs || network.nowMs >= this.#readMs + readMs)
        await this.#read()
    }
  }

  async answerOf<T extends object>(command: Promise<T>): Promise<T | string> {
    let answer: T | string | undefined
    command.then(
      (result) => (answer = result),
      (error: unknown) => (answer = refusalOf(error))
    )
    await this.passUntil(() => answer !== undefined, MINUTE)
    return answer ?? 'no answer'
  }

  async perform(action: WordsAction): Promise<void> {
    const server = this.rules.tried.at(-1) ?? this.online[0]!
    this.#reader.onDisturbance()
    await this.#alone(async () => {
      const change = secretActions.find((one) => one === action)
      if (change !== undefined) return await this.secret!.change(change)
      if (action === 'apply-now') return await this.#reader.applyNow(server)
      if (!obstacles.some((one) => one === action)) return await this.act(action as IncidentAction)
      this.log(`next: ${action} on ${server.name}`)
      if (action === 'pause') await this.team.pause()
      if (action === 'hold') await server.setHold(true)
      if (action === 'full-disk') server.app.isDiskFull = true
      if (action !== 'node-rollback') return
      this.rejecting.add(server)
      await this.answerOf(server.node!.rollback())
    })
  }

  /** The screens are still read while a command runs, but nobody follows a hint. */
  async #alone(command: () => Promise<void>): Promise<void> {
    this.#isActing = true
    this.#outlooks.onChange()
    await command()
    this.#outlooks.onChange()
    this.#isActing = false
    this.lastEventMs = this.network.nowMs
  }

  async #read(): Promise<void> {
    this.#readMs = this.network.nowMs + 1
    const screens = await this.screens.read()
    if (this.logsScreens) for (const screen of screens) this.#logScreen(screen)
    for (const screen of screens) this.words.check(screen)
    for (const screen of screens) this.evidence.check(screen)
    for (const screen of screens) this.#outlooks.check(screen)
    await this.evidence.follow(screens)
    const hint = this.#reader.read(screens)
    if (hint !== undefined && !this.#isActing) await this.#alone(() => this.#reader.run(hint))
  }

  /** Leaves out a screen on which only figures have changed. */
  #logScreen({ command, node, lines }: Screen): void {
    const title = `${command}${node ? ` on ${node.name}` : ''}`
    const words = lines.join('\n').replace(/\b\d[\d.,]*\b/g, '')
    if (this.#logged.get(title) === words) return
    this.#logged.set(title, words)
    this.log([`$ ${title}`, ...lines].join(`\n${' '.repeat(17)}`))
  }
}

export async function playWords(history: WordsHistory, { logsScreens = false } = {}) {
  const world = new ReadWorld(history)
  const { network, checker, trace, reached, violations } = world
  world.logsScreens = logsScreens
  world.team.migrates = history.migration !== 'none'
  await world.beginRollout()
  world.lastEventMs = network.nowMs
  const hasBegun = (): boolean =>
    ({
      steps: world.hasBegun,
      outage: world.isDown,
      'outage-end': network.nowMs > (world.endMs ?? Infinity),
      release: true,
      completion: world.isCompleted
    })[history.actionsFrom]
  await world.passUntil(() => hasBegun() || world.isOver, limitMs)
  for (const { action, afterMs } of history.actions) {
    await world.pass(afterMs)
    await world.perform(action)
  }
  await world.passUntil(() => world.isOver, limitMs)
  if (checker.violation?.rule === 'crash') violations.set('crash', checker.violation.message)
  const [first] = violations.values()
  const violation = first === undefined ? null : `${first}: ${JSON.stringify(history)}`
  return { violation, violations: [...violations.values()], trace, reached }
}

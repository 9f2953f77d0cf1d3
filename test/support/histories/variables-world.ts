/**
 * Histories in which variables change while servers come and go, releases are rolled back, and keys
 * are removed. Once `--wait` has told a verdict, only a later change may alter it.
 */
import { compare } from '../../../lib/core/base/bytes.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import type { GroupPort } from '../../../lib/daemon/node/stop-guard/group-port.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { idOfStatement } from '../core/statements.ts'
import type { Build } from './app.ts'
import { Network } from './network.ts'
import { Seeder } from './publisher.ts'
import { withSeededSealing } from './seeded-sealing.ts'
import { Server, type ServerWorld } from './server.ts'
import { hasFlaw, VariablesApp } from './variables-app.ts'
import { keyring, type Env } from './variables-wiring.ts'
import { VariablesTeam, type Edits } from './variables-team.ts'

const flaws = ['crash', 'errors', 'late'] as const
const names = ['A', 'B', 'C']
/** Nodes have voted by then, and have repeated a final verdict. */
const settleMs = 25 * MINUTE

const steps = [
  'set',
  'set',
  'set',
  'set-bad',
  'set-bad',
  'set-local',
  'unset',
  'race',
  'many',
  'join',
  'join-with-file',
  'vanish',
  'reboot',
  'replace-all',
  'absence',
  'release',
  'abort',
  'outage',
  'loss',
  'crash-loop',
  'tie',
  'late-rival',
  'remove-signer',
  'remove-signer-alone',
  'revoke-all'
] as const

const outageKinds = ['short', 'long', 'replaced', 'bad', 'bad-in-outage'] as const

export interface VariablesResult {
  readonly violation: string | null
  readonly reached: ReadonlySet<string>
  readonly trace: readonly string[]
}

export async function playVariables(seed: number): Promise<VariablesResult> {
  const world = new VariablesWorld(seed)
  await withSeededSealing(seed, () => world.play())
  return world
}

/** The first of three servers to try a change has a hook that says that it is busy. */
export async function playBusyVariables(seed: number): Promise<VariablesResult> {
  const world = new VariablesWorld(seed)
  await withSeededSealing(seed, () => world.playBusy())
  return world
}

/** A release follows a change at once. No server may start it with the old values. */
export async function playReleaseAfterChange(seed: number): Promise<VariablesResult> {
  const world = new VariablesWorld(seed)
  await withSeededSealing(seed, () => world.playReleaseAfterChange())
  return world
}

/** The database fails around the trial of a change. */
export async function playVariablesInOutage(seed: number): Promise<VariablesResult> {
  const world = new VariablesWorld(seed)
  await withSeededSealing(seed, () => world.playOutage())
  return world
}

class VariablesWorld implements ServerWorld, VariablesResult {
  readonly network: Network
  readonly seed: number
  readonly traffic = 10
  readonly reached = new Set<string>()
  readonly trace: string[] = []
  violation: string | null = null
  isDatabaseDown = false
  readonly #random: SeededRandom
  readonly #team: VariablesTeam
  readonly #seeder: Seeder
  readonly #builds = new Map<string, Build>()
  /** What every server must end up with. */
  #expected: Record<string, string> = {}
  /** Values that have been replaced or refused for good. */
  readonly #retired = new Set<string>()
  readonly #triedOn = new Map<string, Set<Server>>()
  /** How often a server has begun a handover to each value. */
  readonly #trials = new Map<string, number>()
  /** Servers that were away, and may start once with what they had. */
  readonly #returning = new Set<Server>()
  #count = 0
  /** Null if the servers have no hooks. */
  #isBusy: ((server: Server) => boolean) | null = null

  constructor(seed: number) {
    this.seed = seed
    this.#random = new SeededRandom(seed + 2 ** 29)
    this.network = new Network({
      seed,
      servers: 0,
      hasSeeder: true,
      traffic: 10,
      isStaged: false,
      isStar: seed % 4 === 0,
      steps: []
    })
    this.#team = new VariablesTeam(this.network)
    this.#seeder = new Seeder(this.network, 'seeder')
  }

  readonly onStart = (): void => {}
  readonly onFailure = (): void => {}
  readonly onBlocked = (): void => {}
  readonly createApp = (server: Server): VariablesApp => new VariablesApp(server, this)

  buildOf(release: string): Build {
    return this.#builds.get(release)!
  }

  async equip(server: Server, process: NonNullable<Server['process']>) {
    const variables = await appOf(server).variables.connect(process.clock, () => process.isAlive)
    const group = this.#isBusy === null ? undefined : this.#hookPort(server)
    return { deps: { variables, group }, options: { keyring } }
  }

  /** The app overlaps its successor, so no other member is asked. */
  #hookPort(server: Server): GroupPort {
    const ask = async () => (this.#isBusy?.(server) === true ? 'busy' : 'agreed')
    return {
      random: this.#random,
      hook: { timeoutMs: 10 * MINUTE, ask },
      exchange: { serve: noop, request: noop, answer: noop },
      limitOf: async () => null,
      hasFailedProbe: () => false,
      onBlocked: () => void this.reached.add('a restart is refused'),
      isOutdated: () => false
    }
  }

  onEvent(server: Server, event: string, facts: Readonly<Record<string, unknown>>): void {
    if (event === 'variables') this.#log(`${server.name} ${String(facts['state'])}`)
  }

  onFatal(error: unknown): void {
    this.#fail(error instanceof Error ? String(error.stack) : String(error))
  }

  async play(): Promise<void> {
    await this.#seeder.boot()
    await this.#team.found()
    if (this.#random.next() < 0.5) this.#expected = await this.#change({ A: this.#value('good') })
    await this.#release()
    for (let i = this.#pick([1, 2, 3, 3, 5]); i > 0; i--) await this.#join()
    await this.#settle(this.#expected)
    for (let i = 0; i < 5 && this.violation === null; i++) {
      const step = this.#pick(steps)
      this.#log(step)
      this.reached.add(step)
      await this.#apply(step)
    }
  }

  async playBusy(): Promise<void> {
    let first: Server | undefined
    this.#isBusy = (server) => server === (first ??= server)
    await this.#startServers()
    const next = await this.#change({ A: this.#value('good') })
    await this.network.run(15 * MINUTE)
    for (const server of this.#online) {
      const hasIt = appOf(server).env?.['A'] === next['A']
      if (hasIt === (server === first))
        this.#fail(`${server.name} ${hasIt ? 'restarted although it is busy' : 'is held up'}`)
    }
    this.#isBusy = () => false
    await this.#settle(next)
  }

  async playReleaseAfterChange(): Promise<void> {
    await this.#startServers()
    const before = this.#online[0]!.runs
    const next = await this.#change({ A: this.#value('good') })
    await this.#release()
    const upgraded = (): Server[] => this.#online.filter(({ runs }) => runs !== before)
    for (let ms = 0; ms < settleMs && upgraded().length < 3; ms += SECOND) {
      await this.network.run(SECOND)
      const early = upgraded().find((server) => appOf(server).env?.['A'] !== next['A'])
      if (early !== undefined) return this.#fail(`${early.name} upgraded with the old values`)
    }
    if (upgraded().length < 3) this.#fail('the release did not reach every server')
  }

  /**
   * A good value outlasts a short outage, and none comes into force after a long one. A bad value is
   * tried again only after an outage, and a later change does not wait for that outage to end.
   */
  async playOutage(): Promise<void> {
    const { network } = this
    await this.#startServers(this.#pick([1, 3]))
    const kind = outageKinds[this.seed % outageKinds.length]!
    const value = this.#value(kind.startsWith('bad') ? this.#pick(flaws) : 'good')
    const next = await this.#change({ A: value })
    const trials = (): number => this.#trials.get(value) ?? 0
    // The outage begins before the app starts with the value, or while it is being measured.
    if (this.#random.next() < 0.5) await network.run(25 * SECOND)
    this.#setDatabase(kind !== 'bad')
    await network.run(kind === 'long' ? 15 * MINUTE : this.#pick([150, 240]) * SECOND)
    if (kind === 'replaced') {
      const later = this.#value('good')
      const fixed = await this.#change({ A: later })
      await network.run(2 * MINUTE)
      if (!this.#triedOn.has(later)) this.#fail('the later change waits for the outage to end')
      this.#setDatabase(false)
      return await this.#settle(fixed)
    }
    this.#setDatabase(false)
    await this.#settle(kind === 'short' ? next : {})
    const most = kind === 'bad-in-outage' ? 2 : 1
    if (kind !== 'short' && trials() > most) this.#fail(`"${value}" had ${trials()} trials`)
  }

  #setDatabase(isDown: boolean): void {
    for (const server of this.#online) server.app.count()
    this.#log(`the database is ${isDown ? 'down' : 'up'}`)
    this.isDatabaseDown = isDown
  }

  async #startServers(servers = 3): Promise<void> {
    await this.#seeder.boot()
    await this.#team.found()
    await this.#release()
    for (let i = 0; i < servers; i++) await this.#join()
    await this.#settle({})
  }

  async #apply(step: string): Promise<void> {
    const name = this.#pick(names)
    const good = { [name]: this.#value('good') }
    const server = this.#pick(this.#online)
    if (step === 'set') await this.#settle(await this.#change(good))
    else if (step === 'unset') await this.#settle(await this.#change({ [name]: null }))
    else if (step === 'set-bad') await this.#setBad(name)
    else if (step === 'set-local') await this.#setLocal(name, server)
    else if (step === 'race') await this.#race()
    else if (step === 'many') await this.#many(name)
    else if (step === 'absence') await this.#changeDuringAbsence(server, good)
    else if (step === 'loss') await this.#changeUnderLoss(good)
    else if (step === 'crash-loop') await this.#crashLoop(good)
    else if (step === 'tie') await this.#tie(name, server)
    else if (step === 'late-rival') await this.#lateRival(name)
    else if (step === 'remove-signer') await this.#removeSigner(good, false)
    else if (step === 'remove-signer-alone') await this.#removeSigner(good, true)
    else if (step === 'revoke-all') await this.#revokeAll(good, name)
    else {
      await this.#disturb(step, server, name)
      await this.#settle(this.#expected)
    }
  }

  async #disturb(step: string, server: Server, name: string): Promise<void> {
    if (step === 'join') await this.#join()
    else if (step === 'join-with-file') await this.#join({ [name]: this.#value('own') })
    else if (step === 'vanish' && this.#online.length > 1) await server.stop(false)
    else if (step === 'reboot') await server.stop(false).then(() => server.boot())
    else if (step === 'release') await this.#release()
    else if (step === 'abort') await this.#rotateAndAbort(name)
    else if (step === 'replace-all') await this.#replaceAll()
    else if (step === 'outage') {
      this.isDatabaseDown = true
      await this.network.run(5 * MINUTE)
      this.isDatabaseDown = false
    }
  }

  async #setBad(name: string): Promise<void> {
    const flaw = this.#pick(flaws)
    const value = this.#value(flaw)
    this.reached.add(flaw)
    if (this.#random.next() < 0.5) await this.#confirm({ [name]: value })
    else await this.#change({ [name]: value })
    await this.network.run(this.#pick([0, 10, 60]) * SECOND)
    if (this.#random.next() < 0.5) await this.#join()
    await this.#settle(this.#expected)
    const tried = this.#triedOn.get(value)?.size ?? 0
    if (tried > 2) this.#fail(`${tried} servers tried "${value}"`)
  }

  /** The fleet may or may not take it, but the server on which it fails must go on serving. */
  async #setLocal(name: string, server: Server): Promise<void> {
    await this.#change({ [name]: this.#value(`local-${server.id}`) })
    await this.network.run(settleMs)
    if (appOf(server).env === null) this.#fail(`${server.name} has no working app`)
    await this.#settle(await this.#change({ [name]: this.#value('good') }))
  }

  /** Two homes draft from the same statements. */
  async #race(): Promise<void> {
    const [first, second] = [{ A: this.#value('good') }, { B: this.#value('good') }]
    const drafts = [this.#team.draft(first), this.#team.draft(second)]
    for (const draft of drafts) await this.#team.publish(draft)
    await this.#settle({ ...this.#expected, ...first, ...second })
  }

  async #crashLoop(good: Env): Promise<void> {
    const next = await this.#confirm(good)
    for (let i = this.#pick([1, 2, 6]); i > 0; i--) {
      for (const server of this.#online) appOf(server).crash()
      await this.network.run(10 * SECOND)
      for (const server of this.#online) this.#checkValues(server, appOf(server).env ?? {})
    }
    await this.#settle(next)
  }

  /** A server that was away returns at once, and is the only one on which the new value fails. */
  async #tie(name: string, server: Server): Promise<void> {
    if (this.#online.length === 1) await this.#join().then(() => this.#settle(this.#expected))
    await server.stop(false)
    await this.#confirm({ [name]: this.#value(`local-${server.id}`) })
    this.#returning.add(server)
    await server.boot()
    await this.network.run(settleMs)
    await this.#settle(await this.#change({ [name]: this.#value('good') }))
  }

  /** A request that was drafted at the same time is published after `--wait` has ended. */
  async #lateRival(name: string): Promise<void> {
    // The highest id of several, since a tie goes to the higher id.
    const rival = Array.from({ length: 8 }, () => this.#team.draft({ [name]: this.#value('good') }))
      .toSorted((a, b) => compare(idOfStatement(a), idOfStatement(b)))
      .at(-1)!
    const next = await this.#confirm({ [name]: this.#value('good') })
    if (this.#isJudged(name)) await this.#team.publish(rival)
    await this.#settle(next)
  }

  /** With `--alone`, the new trust cannot keep CI's change, and only the running servers have it. */
  async #removeSigner(good: Env, isAlone: boolean): Promise<void> {
    const team = this.#team
    const confirmed = await this.#confirm(good)
    const isLost = isAlone && !Object.keys(good).every((name) => this.#isJudged(name))
    await team.asOwner(() => team.removeCiKeys(this.#random.next() < 0.5), {
      isAlone: isAlone && !isLost
    })
    const other = { D: this.#value('good') }
    await team.asOwner(() => team.publish(team.draft(other, team.owner), team.owner))
    await this.#settle({ ...confirmed, ...other })
    if (isAlone) {
      const all = Object.fromEntries(names.map((name) => [name, this.#value('good')]))
      await this.#settle(await this.#change({ ...all, ...other }))
    }
    await this.#join()
    await this.#settle(this.#expected)
  }

  /** The reports of revoked servers no longer count, so only signers can tell what has worked. */
  async #revokeAll(good: Env, name: string): Promise<void> {
    await this.#settle(await this.#confirm(good))
    await this.#setBad(name)
    const lost = this.#online
    for (const server of lost) await server.stop(false)
    await this.#team.asOwner(() => this.#team.revoke(lost))
    await this.#join()
    await this.#settle(this.#expected)
  }

  /** More than nodes keep regardless of their content. */
  async #many(name: string): Promise<void> {
    let next = this.#expected
    for (let i = 0; i < 18; i++) {
      next = await this.#change({ [name]: this.#value('good') })
      await this.network.run(2 * MINUTE)
    }
    await this.#settle(next)
    await this.#join()
    await this.#settle(next)
  }

  async #changeDuringAbsence(server: Server, good: Env): Promise<void> {
    if (this.#online.length === 1) await this.#join().then(() => this.#settle(this.#expected))
    await server.stop(false)
    await this.#setBad(this.#pick(names))
    await this.#settle(await this.#change(good))
    this.#returning.add(server)
    await server.boot()
    await this.#settle(this.#expected)
  }

  async #changeUnderLoss(good: Env): Promise<void> {
    this.network.setLoss(0.5)
    const next = await this.#change(good)
    await this.network.run(5 * MINUTE)
    this.network.setLoss(0)
    await this.#settle(next)
  }

  /** The previous release was installed with the old value. */
  async #rotateAndAbort(name: string): Promise<void> {
    await this.#release()
    await this.#settle(this.#expected)
    await this.#settle(await this.#change({ [name]: this.#value('good') }))
    await this.#team.abort()
  }

  /** Only the seeder's disk is left to tell the new servers what has worked. */
  async #replaceAll(): Promise<void> {
    await this.#setBad(this.#pick(names))
    for (const server of this.#online) await server.stop(false)
    this.#team.ci.kill()
    this.#seeder.kill()
    await this.#seeder.boot()
    for (let i = 0; i < 2; i++) await this.#join()
    await this.#settle(this.#expected)
    await this.#team.ci.boot()
    await this.network.run(15 * SECOND)
  }

  get #online(): readonly Server[] {
    return this.network.hosts.filter(
      (host): host is Server => host instanceof Server && host.node !== null
    )
  }

  /** Waits, and then checks that each server serves with these values, beneath its own. */
  async #settle(expected: Env): Promise<void> {
    await this.network.run(settleMs)
    for (const server of this.#online) {
      const { env, own } = appOf(server).variables
      const [have, want] = [env, { ...expected, ...own }].map((one) => JSON.stringify(one, names))
      if (have !== want) this.#fail(`${server.name} has ${have}, and not ${want}`)
    }
    for (const [name, value] of Object.entries(this.#expected))
      if (expected[name] !== value && this.#isJudged(name)) this.#retired.add(value)
    this.#expected = expected
    this.#returning.clear()
  }

  /** Nobody can judge a change that every server overrides. */
  #isJudged(name: string): boolean {
    return this.#online.some((server) => !(name in appOf(server).variables.own))
  }

  async #join(own: Env = {}): Promise<void> {
    const server = new Server(this)
    const app = appOf(server)
    app.variables.own = own
    app.onStart = (env) => this.#onProcess(server, env)
    await server.boot()
  }

  #onProcess(server: Server, env: Env): void {
    this.#log(`${server.name} starts with ${JSON.stringify(env)}`)
    for (const value of Object.values(env))
      this.#triedOn.set(value, (this.#triedOn.get(value) ?? new Set<Server>()).add(server))
    const { op } = server.app.state
    for (const value of op?.state === 'cutover' ? Object.values(env) : [])
      this.#trials.set(value, (this.#trials.get(value) ?? 0) + 1)
    this.#checkValues(server, env)
    const isNew = server.app.pointer === null
    if (isNew && flaws.some((flaw) => hasFlaw(env, flaw)))
      this.#fail(`the new ${server.name} starts with a bad value`)
    if (isNew && Object.keys(this.#expected).some((name) => !(name in env)))
      this.#fail(`the new ${server.name} lacks a variable`)
  }

  #checkValues(server: Server, env: Env): void {
    const value = Object.values(env).find((one) => this.#retired.has(one))
    if (value !== undefined && !this.#returning.has(server))
      this.#fail(`"${value}" has returned on ${server.name}`)
  }

  /** Returns the values if the change passes. */
  async #change(values: Edits): Promise<Env> {
    await this.#publish(values)
    return this.#with(values)
  }

  /** The same with `--wait`, whose result holds from the moment that it ends. */
  async #confirm(values: Env): Promise<Env> {
    const verdict = await this.#team.wait(await this.#publish(values), () => this.#online)
    this.#log(`--wait ends: ${verdict}`)
    this.reached.add(`wait ${verdict}`)
    const ended = verdict === 'failed' ? values : verdict === 'passed' ? this.#expected : {}
    for (const [name, value] of Object.entries(ended)) if (name in values) this.#retired.add(value)
    for (const server of this.#online) this.#checkValues(server, appOf(server).env ?? {})
    return this.#with(values)
  }

  async #publish(values: Edits) {
    this.#log(`changes ${JSON.stringify(values)}`)
    return await this.#team.publish(this.#team.draft(values))
  }

  #with(values: Edits): Env {
    const merged = Object.entries({ ...this.#expected, ...values })
    return Object.fromEntries(
      merged.filter((entry): entry is [string, string] => entry[1] !== null)
    )
  }

  async #release(): Promise<void> {
    const { id, seq, artifact } = await this.#team.release(Math.max(1, this.#online.length))
    this.#builds.set(toZ32(id), { number: seq, quality: 'good', startMs: SECOND, artifact })
  }

  #value(flaw: string): string {
    return `${flaw} ${++this.#count}`
  }

  #pick<T>(list: readonly T[]): T {
    return list[Math.floor(this.#random.next() * list.length)]!
  }

  #log(text: string): void {
    this.trace.push(
      `${(this.network.clock.steadyMs() / MINUTE).toFixed(2).padStart(9)} min  ${text}`
    )
  }

  #fail(message: string): void {
    this.#log(`VIOLATION: ${message}`)
    this.violation ??= message
  }
}

function appOf({ app }: Server): VariablesApp {
  return app as VariablesApp
}

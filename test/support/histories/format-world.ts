/**
 * Plays a history of one-way changes on real nodes. Its rules are judged from the data on each disk
 * and from what was published, and use none of the rollout code:
 *
 * - `converted`: no program starts on data that a later release has converted, except where a floor
 *   would allow that too.
 * - `path`: every node with a path of completed releases ends on the release in service. Any other
 *   node says what is missing.
 * - `step`: no node catches up through a release that was stopped long before.
 */
import { toHex } from '../../../lib/core/base/bytes.ts'
import { VERSION } from '../../../lib/core/base/package-version.ts'
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { dataFormatExtension } from '../../../lib/core/records/authority/data-format.ts'
import type { Release } from '../../../lib/core/records/authority/release.ts'
import type { StateRules } from '../../../lib/core/records/ota-json/types.ts'
import { releasesToSeed } from '../../../lib/core/rollout/outcome/in-service.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { findBrokenMembers } from '../../../lib/publisher/review/broken-members.ts'
import type { Build } from './app.ts'
import { accepts, FormatApp, type BuildFormat, type FormatsWorld } from './format-app.ts'
import type { FormatAction, FormatHistory, FormatRelease } from './format-history.ts'
import type { Published } from './published.ts'
import { Follower, type Server } from './server.ts'
import { World } from './world.ts'

export interface FormatResult {
  readonly violation: string | null
  readonly reached: ReadonlyMap<string, number>
  readonly trace: readonly string[]
}

/** Every node that is online has heard of an abort or a halt by then. */
const gossipMs = 5 * MINUTE
/** The signers abort a release that has neither completed nor halted this long after a failure. */
const reactionMs = 30 * MINUTE
const rolloutMs = 6 * HOUR

export class FormatWorld extends World implements FormatsWorld {
  violation: string | null = null
  readonly #history: FormatHistory
  readonly #nodes: Server[] = []
  readonly #formats = new Map<Build, BuildFormat>()
  /** The number of the only release from which a node may upgrade to this one. */
  readonly #ranges = new Map<Build, number>()
  readonly #completed = new Set<Published>()
  readonly #stoppedMs = new Map<Published, number>()
  readonly #bootedMs = new Map<Server, number>()
  #next: FormatRelease = { tag: 'release', quality: 'good', schema: 'next', limit: null }

  constructor(history: FormatHistory) {
    const { seed, servers, isStaged, network } = history
    const isOpen = network === 'open'
    super({ seed, servers, isStaged, isOpen, hasSeeder: true, traffic: 10, steps: [] })
    this.#history = history
    this.team.adapt = (body, build) => this.#declare(body, build)
  }

  formatOf(build: Build): BuildFormat {
    return this.#formats.get(build)!
  }

  override createApp(server: Server): FormatApp {
    return new FormatApp(server, this)
  }

  override async begin(): Promise<void> {
    await super.begin()
    if (this.#history.network === 'public') await this.#add(new Follower(this))
    await this.pass(5 * MINUTE)
  }

  override async join(): Promise<void> {
    await super.join((server) => this.#nodes.push(server))
  }

  /** Seeders and publishers keep only the files that the product tells them to. */
  override async pass(ms: number): Promise<void> {
    await this.network.run(ms)
    for (const { role, process, trees } of this.network.hosts) {
      if (process === null || (role !== 'seeder' && role !== 'publisher')) continue
      const kept = releasesToSeed(process.authority.trustState, 1)
      const keys = kept.map(({ body }) => toHex(body.artifacts[0]!.tree.key))
      for (const key of trees) if (!keys.includes(key)) trees.delete(key)
    }
  }

  override onStart(node: Server, name: string): void {
    const release = this.checker.find(name)!
    const { data, conversion, exited, pointer } = node.app as FormatApp
    const text = `${node.name} starts ${release.seq} on data of schema ${data}`
    this.log(text)
    const stoppedMs = Math.max(
      this.#stoppedMs.get(release) ?? Infinity,
      this.#bootedMs.get(node) ?? 0
    )
    const isUpgrade = (this.checker.find(pointer?.prev?.release)?.seq ?? Infinity) < release.seq
    if (
      isUpgrade &&
      !exited.has(name) &&
      this.network.nowMs > stoppedMs + gossipMs &&
      conversion?.by !== name
    )
      this.#fail('step', `${text}, long after it was stopped`)
    if (isUpgrade && release.seq < (this.#inService()?.seq ?? 0)) this.count('intermediate release')
    if (conversion === null || data! <= this.formatOf(release.build).schema) return
    // A floor lets a node leave a release that crashes, and does not bar any later release.
    const isAllowed =
      name === conversion.from || release.seq > this.checker.find(conversion.by)!.seq
    if (exited.has(conversion.by) && isAllowed) this.count('return after a crash')
    else this.#fail('converted', text)
  }

  override onEvent(node: Server, event: string, facts: Readonly<Record<string, unknown>>): void {
    const release = this.checker.find(facts['release'])
    if (release === undefined || !['completed', 'halted', 'report'].includes(event)) return
    this.log(`${node.name} ${event} ${release.seq} ${[facts['result'], facts['reason']].join(' ')}`)
    if (event === 'completed' && node.runs === release.name) this.#completed.add(release)
    if (event === 'halted') this.#markStopped(release)
  }

  override onFatal(error: unknown): void {
    this.#fail('crash', error instanceof Error ? String(error.stack) : String(error))
  }

  async act(action: FormatAction): Promise<void> {
    this.log(JSON.stringify(action))
    this.count(action.tag)
    const online = this.#nodes.filter(({ node }) => node !== null)
    const picked = 'pick' in action ? online[Math.floor(action.pick * online.length)] : undefined
    // Some member has to try the releases.
    const isSpare = this.online.some((other) => other !== picked && !other.isHeld)
    if (action.tag === 'release') await this.#release(action)
    else if (action.tag === 'abort') await this.#abort()
    else if (action.tag === 'join') await this.#newcomer()
    else if (action.tag === 'all-on') await this.#allOn()
    else if (action.tag === 'silence') await this.#silence(action.forMs)
    else if (action.tag === 'hold' && isSpare) await picked?.setHold(true)
    else if (action.tag === 'off' && isSpare) await picked?.stop(true)
    else if (action.tag === 'reboot' && picked !== undefined) {
      await picked.stop(false)
      await this.pass(30 * SECOND)
      await this.#boot(picked)
    }
  }

  /** Waits until the last release has completed or was stopped, and the nodes have followed. */
  async settle(): Promise<void> {
    const last = this.checker.releases.at(-1)!
    const isOver = (): boolean => this.#completed.has(last) || this.#stoppedMs.has(last)
    while (!isOver() && last.seq > 1 && this.violation === null) {
      await this.pass(2 * MINUTE)
      const dueMs = Math.min(...last.failedOn.values(), last.publishedMs + rolloutMs) + reactionMs
      if (this.network.nowMs < dueMs || isOver()) continue
      if (last.failedOn.size === 0) this.count('a release that no member can take')
      await this.#abort()
    }
    await this.pass(4 * MINUTE)
  }

  override async finish(): Promise<void> {
    await this.settle()
    await this.#allOn()
    const endMs = this.network.nowMs + rolloutMs
    const lagging = (): readonly Server[] =>
      this.#nodes.filter((node) => this.#hasPath(node) && node.runs !== this.#inService()!.name)
    do await this.pass(10 * MINUTE)
    while (lagging().length > 0 && this.network.nowMs < endMs && this.violation === null)
    for (const node of this.#nodes) await this.#checkEnd(node, lagging().includes(node))
  }

  async #checkEnd(node: Server, isLagging: boolean): Promise<void> {
    const target = this.#inService()!
    const installed = this.checker.find(node.app.pointer?.release)
    const { sentence, conditions } = await node.node!.why(null)
    const text = `${node.name} has ${installed?.seq} instead of ${target.seq}: ${sentence}`
    if (isLagging) this.#fail('path', text)
    const isSound = installed !== undefined && node.runs === installed.name
    if (!isSound || installed.seq >= target.seq || this.#hasPath(node)) return
    this.count('no path')
    const names = /no completed release|, but |cannot be converted back/
    const isAbout = conditions.find(({ ok }) => ok === false)?.id
    const isExplained = !['requirements', 'barrier'].includes(isAbout ?? '') || names.test(sentence)
    if (!isExplained) this.#fail('path', `${text}, which names no missing step`)
  }

  /** Whether good, completed releases lead from the node's installed release and data to the one in service. */
  #hasPath({ app }: Server): boolean {
    const target = this.#inService()!
    const steps = this.checker.releases.filter((one) => this.#isSound(one) && one.seq <= target.seq)
    const leads = (origin: Published | undefined, data: number | null): boolean =>
      origin === target ||
      steps.some((step) => {
        const format = this.formatOf(step.build)
        const range = this.#ranges.get(step.build)
        const schemas = [origin && this.formatOf(origin.build).schema, data]
        return (
          step.seq > (origin?.seq ?? 0) &&
          (range === undefined || range === origin?.seq) &&
          schemas.every((schema) => accepts(format, schema ?? format.schema)) &&
          leads(step, format.schema)
        )
      })
    const installed = this.checker.find(app.pointer?.release)
    const { data, exited } = app as FormatApp
    // The signers have to release a fix for data that a crashing release has converted.
    if (installed !== undefined && data !== this.formatOf(installed.build).schema)
      return (
        installed.seq < target.seq &&
        !exited.has(target.name) &&
        accepts(this.formatOf(target.build), data!) &&
        leads(installed, data)
      )
    // A node may return to the release in service as long as its data has not changed.
    if (installed !== undefined && installed.seq > target.seq)
      return this.#stoppedMs.has(installed) && data === this.formatOf(target.build).schema
    return leads(installed, data)
  }

  #isSound(release: Published): boolean {
    return (release.seq === 1 || this.#completed.has(release)) && !this.#stoppedMs.has(release)
  }

  #inService(): Published | undefined {
    return this.checker.releases.findLast((release) => this.#isSound(release))
  }

  async #release(action: FormatRelease): Promise<void> {
    this.#next = action
    const quality = action.quality === 'early-crash' ? 'crash' : action.quality
    await this.team.release({ tag: 'release', quality, via: 'laptop', startMs: 8 * SECOND })
  }

  /** Gives the release its format, as `ota.json` would. */
  #declare(body: Release, build: Build): Release {
    const { schema: choice, limit, quality } = this.#next
    const served = this.#inService()
    const all = this.checker.releases.map((one) => this.formatOf(one.build).schema)
    const current = served === undefined ? 0 : this.formatOf(served.build).schema
    const schema = { next: Math.max(0, ...all) + 1, same: all.at(-1)!, abandon: current }[choice]
    const unfinished = all.slice(served === undefined ? 0 : served.seq - 1)
    const older = [...new Set([...unfinished, schema - 1])].filter((one) => one > 0 && one < schema)
    const from = limit === 'none' && schema === current ? [] : older
    this.#formats.set(build, { schema, from, failsEarly: quality === 'early-crash' })
    const bound = limit === 'range' && served ? { epoch: 1, seq: served.seq } : null
    if (bound !== null) this.#ranges.set(build, bound.seq)
    this.log(`release ${body.seq} has schema ${schema}, from [${from.join()}]`)
    const { targeting } = body.policy
    const requires = { ...targeting.requires, schemas: from, daemon: VERSION }
    const range = bound && { min: bound, max: bound }
    const rules = { class: 'external', schema, oneWay: true } as StateRules
    const declared = {
      ...body,
      policy: { ...body.policy, targeting: { ...targeting, requires, from: range } },
      ext: [...body.ext, ...dataFormatExtension(rules)]
    }
    const { authority, pool, clock } = this.team.laptop.process!
    const fleet = { trustState: authority.trustState, pool, nowMs: clock.wallMs() }
    const rows = this.online.map(({ key, name, runs }) => ({
      key: toZ32(key!),
      name,
      member: true,
      release: runs,
      state: 'running'
    }))
    if (findBrokenMembers(fleet, 'stable', rows).length > 0) this.count('fix for broken members')
    return declared
  }

  async #abort(): Promise<void> {
    const last = this.checker.releases.at(-1)!
    await this.team.abort()
    if (last.isAborted) this.#markStopped(last)
  }

  #markStopped(release: Published): void {
    if (!this.#stoppedMs.has(release)) this.#stoppedMs.set(release, this.network.nowMs)
  }

  async #newcomer(): Promise<void> {
    await (this.#history.network === 'public' ? this.#add(new Follower(this)) : this.join())
  }

  async #add(node: Server): Promise<void> {
    this.#nodes.push(node)
    await this.#boot(node)
  }

  async #boot(node: Server): Promise<void> {
    this.#bootedMs.set(node, this.network.nowMs)
    await node.boot()
  }

  async #allOn(): Promise<void> {
    for (const node of this.#nodes) {
      await node.setHold(false)
      if (node.node === null) await this.#boot(node)
    }
  }

  /** Timers fire only every two hours meanwhile, so the nodes first get the time to catch up. */
  async #silence(forMs: number): Promise<void> {
    await this.pass(HOUR)
    this.network.gridMs = 2 * HOUR
    await this.pass(forMs - (this.network.nowMs % this.network.gridMs) - 1)
    this.network.gridMs = 0
    await this.pass(5 * MINUTE)
  }

  #fail(rule: string, text: string): void {
    this.violation ??= `${rule}: ${text}`
    this.log(`VIOLATION ${rule}: ${text}`)
  }
}

export async function playFormats(history: FormatHistory): Promise<FormatResult> {
  const world = new FormatWorld(history)
  await world.begin()
  for (const step of history.steps) {
    await (step.afterMs === undefined ? world.settle() : world.pass(step.afterMs))
    if (world.violation === null) await world.act(step)
  }
  if (world.violation === null) await world.finish()
  return { violation: world.violation, reached: world.reached, trace: world.trace }
}

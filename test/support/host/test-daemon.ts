/** A minimal daemon for deployment tests, and the fixture releases it installs. */
import { cp, mkdir } from 'node:fs/promises'
import { resolve } from 'node:path'
import { totalFileBytes, encodeManifest, treeDigest } from '../../../lib/core/artifact/manifest.ts'
import { scanTree } from '../../../lib/core/artifact/scan.ts'
import type { Log } from '../../../lib/core/base/ports.ts'
import { nextDeadlineMs } from '../../../lib/core/cutover/edges/deadlines.ts'
import { beginsOverlap } from '../../../lib/core/cutover/edges/own-files.ts'
import { step } from '../../../lib/core/cutover/state-machine.ts'
import type { Command, Report } from '../../../lib/core/cutover/commands.ts'
import type { Step } from '../../../lib/core/cutover/step-builder.ts'
import type { Event } from '../../../lib/core/cutover/events.ts'
import type { CutoverState } from '../../../lib/core/cutover/state.ts'
import { noLocalApp, type LocalApp } from '../../../lib/host/deploy/spec/runspec.ts'
import { realClock } from '../../../lib/host/system/clock.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { Deployer } from '../../../lib/host/deploy/deployer.ts'
import type { ReleaseFacts } from '../../../lib/host/deploy/install/file-executor.ts'
import type { TreeSource } from '../../../lib/host/deploy/repair/tree-repair.ts'
import type { AppUser } from '../../../lib/host/sandbox/privileges/app-user.ts'
import { runners } from '../../../lib/host/deploy/runners/registry.ts'
import type { RunnerSet } from '../../../lib/host/deploy/runner/runner-set.ts'

export const releases = {
  good: 'a'.repeat(52),
  crashing: 'c'.repeat(52),
  slow: 's'.repeat(52),
  better: 'b'.repeat(52),
  stateful1: 'e'.repeat(52),
  stateful2: 'f'.repeat(52),
  stateful3: 'g'.repeat(52),
  lazy: 'q'.repeat(52),
  lossy: 'h'.repeat(52),
  exiting: 'x'.repeat(52),
  hanging: 'n'.repeat(52),
  leaking: 'k'.repeat(52),
  late: 'd'.repeat(52),
  stubborn: 'o'.repeat(52),
  phoning: 'p'.repeat(52),
  sluggish: 'u'.repeat(52)
} as const

export type AppName = keyof typeof releases

const folders: Readonly<Record<AppName, string>> = {
  good: 'fixtures/apps/good',
  crashing: 'fixtures/apps/crashing',
  slow: 'fixtures/apps/slow',
  better: 'fixtures/apps/good',
  stateful1: 'fixtures/apps/stateful-1',
  stateful2: 'fixtures/apps/stateful-2',
  stateful3: 'fixtures/apps/stateful-3',
  lazy: 'fixtures/apps/lazy',
  lossy: 'fixtures/apps/lossy',
  exiting: 'fixtures/apps/exiting',
  hanging: 'fixtures/apps/hanging',
  leaking: 'fixtures/apps/leaking',
  late: 'fixtures/apps/late',
  stubborn: 'fixtures/apps/stubborn',
  phoning: 'fixtures/apps/phoning',
  sluggish: 'fixtures/apps/sluggish'
}

/** A release whose folder the test provides. */
export interface CustomRelease {
  readonly folder: string
  readonly kind: 'params' | 'code'
  /** Minimum trial length, so that a slow machine has time to see a failure. */
  readonly trialMs?: number
  readonly isPrivate?: boolean
}

export interface DaemonOptions {
  readonly local?: LocalApp
  readonly runners?: RunnerSet
  readonly user?: AppUser | null
  readonly crashAfter?: string
  /** Without it, changed files are not repaired. */
  readonly source?: TreeSource
  readonly onLost?: () => void
  /** Receives the deployer's log. */
  readonly log?: Log
  /** Releases in addition to the fixtures, by name. */
  readonly laid?: ReadonlyMap<string, CustomRelease>
}

/** Connects the cutover state machine to a real deployer. Fetches copy from `fixtures/apps`. */
export class TestDaemon {
  readonly deployer: Deployer
  readonly reports: Report[] = []
  readonly ignored: Event[] = []
  state: CutoverState | null = null
  readonly #log: Log
  readonly #root: string
  readonly #customReleases: ReadonlyMap<string, CustomRelease>
  #queue: Promise<void> = Promise.resolve()
  #timer: NodeJS.Timeout | null = null
  #watchers = new Set<() => void>()
  #isClosed = false

  private constructor(
    deployer: Deployer,
    log: Log,
    root: string,
    customReleases: ReadonlyMap<string, CustomRelease>
  ) {
    this.deployer = deployer
    this.#log = log
    this.#root = root
    this.#customReleases = customReleases
  }

  static async open(home: string, options: DaemonOptions = {}): Promise<TestDaemon> {
    const root = resolve('.')
    const { laid = new Map<string, CustomRelease>(), log = () => undefined } = options
    const facts = new Map(await allFacts(root))
    for (const [name, { folder, kind, trialMs = 0, isPrivate = false }] of laid) {
      const deadlines = { startMs: 60_000, trialMs }
      facts.set(name, { ...(await scanRelease(folder)), kind, deadlines, isPrivate })
    }
    const deployer = new Deployer(realClock(), realDisk(), log, {
      home,
      runners: options.runners ?? runners,
      local: () => options.local ?? { ...noLocalApp, shadow: 'off', phoneHome: 'off' },
      facts: { platform: 'linux', arch: 'x64', node: '20.20.2', daemon: '0.1.0' },
      release: (name) => facts.get(name) ?? null,
      user: options.user ?? null,
      crashAfter: options.crashAfter,
      ...(options.source && { source: options.source }),
      onLost: options.onLost ?? (() => undefined)
    })
    await deployer.ready()
    const daemon = new TestDaemon(deployer, log, root, laid)
    await daemon.#applyStep(deployer.recovered)
    deployer.onEvent((event) => daemon.dispatch(event))
    return daemon
  }

  dispatch(event: Event): void {
    this.#queue = this.#next(this.#queue, event)
  }

  /** Starts an install or upgrade and returns once it has left `waiting`. */
  async upgrade(name: AppName): Promise<void> {
    await this.upgradeTo(releases[name])
  }

  async upgradeTo(release: string): Promise<void> {
    this.dispatch({ tag: 'set-target', release, kind: 'code' })
    await this.until(({ op }) => op?.release === release && op.state === 'waiting')
    // A cutover cannot begin while an old process is still stopping.
    await this.until(({ slots, pointer }) => {
      const used = [slots.a, slots.b].filter((slot) => slot !== null).length
      return used <= (pointer === null ? 0 : 1)
    })
    this.dispatch({ tag: 'upgrade', release, ground: 'turn' })
    await this.until(({ op }) => op === null || op.state !== 'waiting')
  }

  /** Installs the first release and waits until it is committed. */
  async install(name: AppName): Promise<void> {
    await this.upgrade(name)
    await this.until(({ op, pointer }) => op === null && pointer !== null)
  }

  /** The app's public port. */
  async port(): Promise<number> {
    const { listens } = await this.deployer.view()
    return Number(listens['http']?.split(':').at(-1))
  }

  /** Resolves when the state satisfies `condition`. */
  async until(condition: (state: CutoverState) => boolean): Promise<CutoverState> {
    return await new Promise((done) => {
      const check = (): void => {
        if (this.state === null || !condition(this.state)) return
        this.#watchers.delete(check)
        done(this.state)
      }
      this.#watchers.add(check)
      check()
    })
  }

  async close(): Promise<void> {
    this.#isClosed = true
    // A step that is being journaled would otherwise set a new timer and keep the process alive.
    await this.#queue
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#watchers.clear()
    await this.deployer.close()
  }

  async #next(before: Promise<void>, event: Event): Promise<void> {
    await before
    if (this.state === null || this.#isClosed || this.deployer.closing !== null) return
    const overlapping = beginsOverlap(this.state, step(this.state, event, Date.now()).state)
    const found = overlapping === null ? null : await this.deployer.writes.recheck(overlapping)
    if (found !== null) await this.#applyStep(step(this.state, found, Date.now()))
    const result = step(this.state, event, Date.now())
    if (result.ignored) {
      this.ignored.push(event)
      this.#log('event-ignored', { event: JSON.stringify(event) })
    }
    await this.#applyStep(result)
  }

  async #applyStep({ state, lines, commands }: Step): Promise<void> {
    await this.deployer.append(lines, state)
    this.state = state
    for (const command of commands) if (!this.deployer.perform(command)) this.#perform(command)
    for (const check of this.#watchers) check()
    if (this.#timer !== null) clearTimeout(this.#timer)
    const due = nextDeadlineMs(state)
    if (due === null) return
    this.#timer = setTimeout(() => this.dispatch({ tag: 'tick' }), Math.max(1, due - Date.now()))
  }

  #perform(command: Command): void {
    if (command.tag === 'report') this.reports.push(command)
    if (command.tag === 'confirm') void this.#confirm(command.op, command.release)
    if (command.tag === 'fetch') void this.#fetch(command.op, command.release)
  }

  async #confirm(op: number, release: string): Promise<void> {
    const { services, folders: installed } = this.deployer
    const needsReleaseCommand =
      (await services.isCheckDue(op, release)) || (await installed.command.isDue(op, release))
    const mustStopFirst = await this.deployer.mustStopFirst()
    this.dispatch({ tag: 'confirmed', op, needsReleaseCommand, mustStopFirst })
  }

  async #fetch(op: number, release: string): Promise<void> {
    const name = (Object.keys(releases) as AppName[]).find((app) => releases[app] === release)
    const folder = this.#customReleases.get(release)?.folder ?? folders[name ?? 'good']
    const work = this.deployer.home.work(op)
    await mkdir(work, { recursive: true })
    await cp(resolve(this.#root, folder), work, { recursive: true })
    this.dispatch({ tag: 'fetched', op })
  }
}

const factsByRoot = new Map<string, Promise<ReadonlyMap<string, ReleaseFacts>>>()

/** Scans the fixtures once per process. */
async function allFacts(root: string): Promise<ReadonlyMap<string, ReleaseFacts>> {
  const facts = factsByRoot.get(root) ?? scanFixtures(root)
  factsByRoot.set(root, facts)
  return await facts
}

async function scanFixtures(root: string): Promise<ReadonlyMap<string, ReleaseFacts>> {
  const facts = new Map<string, ReleaseFacts>()
  for (const name of Object.keys(releases) as AppName[]) {
    facts.set(releases[name], await scanRelease(resolve(root, folders[name])))
  }
  return facts
}

/** What a signed release would say about the tree in `folder`. */
export async function scanRelease(folder: string): Promise<ReleaseFacts> {
  const manifest = await scanTree(realDisk(), folder)
  return {
    platform: 'linux-x64',
    treeDigest: treeDigest(encodeManifest(manifest, 'linux-x64')),
    entries: manifest.entries.length,
    bytes: totalFileBytes(manifest)
  }
}

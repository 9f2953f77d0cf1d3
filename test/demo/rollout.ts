import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Ceremony } from './ceremony.ts'
import type { Fleet, Member } from './fleet.ts'
import type { Load } from './load.ts'
import type { BadReleaseResult, GoodReleaseResult } from './outcome.ts'
import { stop } from './processes.ts'
import { attemptsOf, lastEvent, nodeName } from './progress.ts'
import { publishRelease, readRollout, signRelease, startCommand, type Signed } from './publisher.ts'
import type { Shipped } from './releases.ts'
import type { DemoReporter } from './reporter.ts'
import { waitFor } from '../support/wait.ts'

/** Timeout for each awaited condition. */
const timeoutMs = 600_000
/** How long to watch for retries of a halted release. */
const quietMs = 4_000
/** Checkpoint 1 of plan `fast`, before which no node counts as good. */
const goodAfterMs = 5_000

export interface DemoParts {
  readonly reporter: DemoReporter
  readonly ceremony: Ceremony
  readonly fleet: Fleet
  readonly load: Load
  /** The dashboard's address. */
  readonly dashboard: string
}

/** Publishes each demo release and waits for the fleet to reach the expected state. */
export class DemoRollout {
  readonly #parts: DemoParts
  readonly #total: number
  #current: { readonly id: string; readonly label: string } | null = null

  constructor(parts: DemoParts) {
    this.#parts = parts
    this.#total = parts.fleet.members.length
  }

  /** A first install is outside any plan. The publisher seeds until every node runs it. */
  async first(shipped: Shipped): Promise<void> {
    const { reporter, ceremony, fleet } = this.#parts
    const { label } = shipped
    await this.#publish(
      await this.#sign(shipped),
      0,
      `http-server ${label} is published with 2 of 3 signatures`
    )
    const seeder = startCommand(ceremony, ceremony.publisher, ['seed'])
    for (const member of fleet.members) fleet.start(member)
    await this.#until('first install', () => fleet.countRunning(label) === this.#total)
    await stop(seeder, 8_000)
    const facts = { phase: 'installed', nodes: this.#total }
    reporter.step(`${this.#total} nodes run ${label}; the publisher goes offline`, facts)
  }

  /** The signers prepare `next` during this rollout. */
  async good(shipped: Shipped, next: Shipped): Promise<readonly [GoodReleaseResult, Signed]> {
    const { reporter, fleet } = this.#parts
    const { label } = shipped
    const startMs = performance.now()
    const text = `${label} is published; two nodes have a copy and pass it on`
    const release = await this.#publish(await this.#sign(shipped), 2, text)
    const isCompleted = (): boolean => this.#allIn('completed', release)
    const isDone = (): boolean => fleet.countRunning(label) === this.#total && isCompleted()
    const [signed] = await Promise.all([
      this.#sign(next),
      this.#until(`rollout of ${label}`, isDone)
    ])
    reporter.step(`${label} is complete`, { phase: 'completed', label })
    const result = {
      upgraded: fleet.countRunning(label),
      firstStage: startedFirst(fleet, release),
      completed: isCompleted(),
      seconds: secondsSince(startMs)
    }
    return [result, signed]
  }

  async bad(good: Shipped, bad: Signed): Promise<BadReleaseResult> {
    const { reporter, fleet, dashboard } = this.#parts
    const startMs = performance.now()
    const text = `${bad.label} is published: its health probe passes, but half of the requests fail`
    const release = await this.#publish(bad, 2, text)
    const isHalted = (): boolean => this.#allIn('halted', release)
    await this.#until(
      `halt of ${bad.label}`,
      () => isHalted() && fleet.countRunning(good.label) === this.#total
    )
    const before = attempts(fleet, release)
    const endMs = performance.now() + quietMs
    let [verdict, impact] = ['', '']
    await this.#until('a quiet fleet', async () => {
      const rollout = await readRollout(dashboard)
      verdict = rollout?.headline.text ?? ''
      impact = rollout?.impact?.text ?? ''
      return rollout?.state === 'halted' && performance.now() > endMs
    })
    reporter.step(verdict, { phase: 'halted', label: bad.label })
    reporter.event(impact)
    return {
      exposed: started(fleet, release),
      restored: fleet.countRunning(good.label),
      halted: isHalted(),
      triedAgain: attempts(fleet, release) - before,
      verdict,
      seconds: secondsSince(startMs)
    }
  }

  async #sign(shipped: Shipped): Promise<Signed> {
    return await signRelease(this.#parts.ceremony, shipped, this.#total)
  }

  async #publish(signed: Signed, seeds: number, text: string): Promise<string> {
    const { reporter, ceremony } = this.#parts
    const { label } = signed
    const id = await publishRelease(ceremony, signed, seeds)
    this.#current = { id, label }
    reporter.step(text, { phase: 'published', label })
    return id
  }

  #allIn(phase: string, release: string): boolean {
    return this.#parts.fleet.members.every((member) => phaseOf(member, release) === phase)
  }

  async #until(phase: string, reached: () => boolean | Promise<boolean>): Promise<void> {
    const { reporter, fleet, load } = this.#parts
    const current = phase === 'first install' ? null : this.#current
    const poll = async (): Promise<boolean> => {
      await fleet.refresh()
      for (const member of fleet.members) {
        if (member.launcher?.exitCode !== null) throw new Error(await describeExit(member))
        const text = current && lastEvent(member, current.id, current.label)
        if (text !== null) reporter.event(text)
      }
      reporter.fleet(fleet, load, { phase, ...summary(fleet) })
      return await reached()
    }
    await waitFor(phase, poll, { timeoutMs, everyMs: 500 })
  }
}

async function describeExit({ index, home }: Member): Promise<string> {
  const log = await readFile(join(home, 'node.log'), 'utf8')
  return `${nodeName(index)} has stopped:\n${log.split('\n').slice(-6).join('\n')}`
}

function secondsSince(startMs: number): number {
  return Math.round((performance.now() - startMs) / 1_000)
}

/** How often nodes started this release, retries included. */
function attempts(fleet: Fleet, release: string): number {
  return fleet.members.reduce((sum, member) => sum + attemptsOf(member, release), 0)
}

/** Number of nodes that ever started the release. */
function started(fleet: Fleet, release: string): number {
  return fleet.members.filter((member) => attemptsOf(member, release) > 0).length
}

function phaseOf(member: Member, release: string): string {
  const rollout = member.status?.rollout
  return rollout?.release === release ? rollout.phase : ''
}

/** Counts the nodes that started before the first one could have reported success. */
function startedFirst(fleet: Fleet, release: string): number {
  const starts = fleet.members
    .map(({ status }) => status?.treatment)
    .filter((treatment) => treatment?.release === release)
    .map((treatment) => treatment?.startedMs ?? 0)
  const first = Math.min(...starts)
  return starts.filter((startedMs) => startedMs < first + goodAfterMs).length
}

/** Versions and verdicts of the fleet as counts. */
function summary(fleet: Fleet): Readonly<Record<string, string | number>> {
  const versions = new Map<string, number>()
  const phases = new Map<string, number>()
  for (const { status } of fleet.members) {
    const label = status?.running?.label ?? 'nothing'
    versions.set(label, (versions.get(label) ?? 0) + 1)
    if (status?.rollout) {
      const { label: of, phase, stage } = status.rollout
      const key = `${of} ${phase} ${stage}`
      phases.set(key, (phases.get(key) ?? 0) + 1)
    }
  }
  return { runs: list(versions), rollout: list(phases) || 'none' }
}

function list(counts: ReadonlyMap<string, number>): string {
  return [...counts].map(([name, count]) => `${name} × ${count}`).join(', ')
}

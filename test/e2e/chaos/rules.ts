/** The rules of a history, judged from the servers' event logs and the results of `--wait`. */
import { EXIT } from '../../../lib/core/base/error-codes.ts'
import { SECOND } from '../../../lib/core/base/units.ts'
import type { Quality } from '../../support/histories/history.ts'
import { Violation } from './invariants.ts'

export interface Build {
  readonly label: string
  readonly quality: Quality
}

export interface Published {
  readonly id: string
  readonly seq: number
  readonly build: Build
  isAborted: boolean
  isHalted: boolean
  /** Some server has sent requests to it. */
  hasServed: boolean
  /** The servers that became unreachable while they ran it. */
  readonly lost: Set<string>
}

export interface NodeEvent {
  readonly ts: number
  readonly event: string
  readonly release?: string | null
  readonly state?: string
}

type Fact = `${'completed' | 'halted'} ${string}`

/** An upgrade that has passed its last check may begin just after a halt. */
const raceMs = 2 * SECOND

export class Rules {
  readonly releases: Published[] = []
  /** What each machine knows, and since when. */
  readonly #facts = new Map<string, Map<Fact, number>>()
  /** The release that each server started last. */
  readonly #started = new Map<string, Published>()

  find(id: string | null | undefined): Published | undefined {
    return this.releases.find((release) => release.id === id)
  }

  /** The newest deliverable release whose rollout one of these machines knew to be complete. */
  inService(machines: readonly string[], byMs = Infinity): Published | undefined {
    return this.releases.findLast(
      (release) => isDeliverable(release) && this.#knows(machines, `completed ${release.id}`, byMs)
    )
  }

  /** Passes facts from servers to a seeder or publisher that has had the time to receive them. */
  share(servers: readonly string[], machine: string, byMs: number): void {
    for (const [fact, atMs] of servers.flatMap((name) => [...(this.#facts.get(name) ?? [])]))
      if (atMs <= byMs) this.#learn(machine, fact, atMs)
  }

  /** `peers` are the machines that the server can reach. */
  onEvent(server: string, { ts, event, release: id, state }: NodeEvent, peers: readonly string[]) {
    const release = this.find(id)
    if (release === undefined) return
    if (event === 'completed' || event === 'halted')
      this.#learn(server, `${event} ${release.id}`, ts)
    if (event === 'halted' && !release.isAborted) {
      release.isHalted = true
      if (!mayFail(release))
        throw new Violation('convergence', `${server} halts ${release.seq}, which is good`)
    }
    if (event === 'edge' && state === 'trial') release.hasServed = true
    if (event === 'edge' && state === 'cutover') this.#onStart(server, release, ts - raceMs, peers)
  }

  onResult(release: Published, result: unknown, exitCode: number): void {
    const { seq, build, hasServed, isAborted } = release
    const truths: Readonly<Record<string, boolean>> = {
      completed: build.quality === 'good' && hasServed,
      halted: mayFail(release),
      stalled: mayFail(release),
      aborted: isAborted,
      replaced: release !== this.releases.at(-1)
    }
    if (truths[String(result)] === true && exitCode === (result === 'completed' ? 0 : EXIT.HALTED))
      return
    const text = `--wait says that ${seq} (${build.quality}) ${String(result)}, and exits ${exitCode}`
    throw new Violation('verdict', text)
  }

  #onStart(server: string, release: Published, byMs: number, peers: readonly string[]): void {
    const before = this.#started.get(server)
    this.#started.set(server, release)
    // An empty server has nothing to lose by asking its peers first.
    const witnesses = before === undefined ? [server, ...peers] : [server]
    const text = `${server} starts ${release.seq}`
    if (this.#knows(witnesses, `halted ${release.id}`, byMs))
      throw new Violation('containment', `${text}, which it knows to be halted or aborted`)
    const current = this.inService(witnesses, byMs)
    if (current === undefined || release.seq >= current.seq) return
    const isRollback = before !== undefined && before.seq > release.seq && before !== current
    if (!isRollback) throw new Violation('downgrade', `${text}, but ${current.seq} is in service`)
  }

  #knows(machines: readonly string[], fact: Fact, byMs: number): boolean {
    return machines.some((name) => {
      const atMs = this.#facts.get(name)?.get(fact)
      return atMs !== undefined && atMs <= byMs
    })
  }

  #learn(machine: string, fact: Fact, atMs: number): void {
    const facts = this.#facts.get(machine) ?? new Map<Fact, number>()
    this.#facts.set(machine, facts)
    if (!facts.has(fact)) facts.set(fact, atMs)
  }
}

export function isDeliverable({ build, isAborted, isHalted }: Published): boolean {
  return build.quality === 'good' && !isAborted && !isHalted
}

/** Repeated silence halts a good release too. */
function mayFail({ build, lost }: Published): boolean {
  return build.quality !== 'good' || lost.size >= 2
}

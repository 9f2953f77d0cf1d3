/**
 * Random histories of many followers. None may restart with many others, begin a release that is
 * stopped or far from due, or stay behind for good.
 */
import { equal, toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { readPolicyFile } from '../../../lib/core/rollout/plan/read-policy-file.ts'
import { mostWithin } from '../../../lib/publisher/sim/followers.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { FollowedFleet } from '../core/rollout/followed-fleet.ts'

const followers = 400
/**
 * 400 followers at a rate of 5 % would have 20 in a usual minute. At the real rate, chance takes a
 * history beyond this once in about 100,000.
 */
const perMinuteMax = 40
const spreadsMs = [0, 0, 2 * HOUR, 3 * DAY]
const events = ['pause', 'brake', 'halt', 'restart', 'forge', 'release', 'window'] as const

class History {
  readonly fleet: FollowedFleet
  readonly faults: string[] = []
  readonly #random: SeededRandom
  readonly #spreadMs: number
  #newest: Bytes
  #resumes = 0

  constructor(seed: number, spreadMs: number) {
    this.#random = new SeededRandom(seed)
    this.#spreadMs = spreadMs
    this.fleet = new FollowedFleet(followers, seed)
    this.#newest = this.#release()
  }

  play(event: (typeof events)[number]): void {
    const { fleet } = this
    fleet.run(Math.floor(this.#random.next() * 0.4 * Math.max(this.#spreadMs, 30 * MINUTE)))
    if (event === 'pause') this.#stop('pause')
    else if (event === 'halt') this.#stop('abort')
    else if (event === 'brake') this.#brake()
    else if (event === 'release') this.#newest = this.#release()
    else if (event === 'window') this.#releaseWithWindow()
    else if (event === 'restart') for (const one of fleet.followers) fleet.restart(one)
    else this.#forge()
  }

  finish(): void {
    const { fleet } = this
    fleet.run(this.#spreadMs + 3 * DAY)
    const behind = fleet.followers.filter(({ running }) => !equal(running, this.#newest))
    if (behind.length > 0) this.faults.push(`${behind.length} followers never upgraded`)
    const times = fleet.starts.map(({ atMs }) => atMs).toSorted((a, b) => a - b)
    const peak = mostWithin(times, MINUTE)
    if (peak > perMinuteMax) this.faults.push(`${peak} followers began in one minute`)
  }

  #release(settings: object = {}): Bytes {
    const file = { plan: 'fast', followerSpread: `${this.#spreadMs}ms`, ...settings }
    const id = this.fleet.complete(readPolicyFile(file, { nodes: 3 }).policy)
    this.#resumes = 0
    const sinceMs = this.fleet.nowMs
    this.fleet.run(this.#spreadMs / 10)
    const early = this.fleet.startTimes(id, sinceMs).length
    if (early > followers / 5) this.faults.push(`${early} began in a tenth of the plan's spread`)
    return id
  }

  /** The daily window closes ten minutes from now. */
  #releaseWithWindow(): void {
    const start = new Date(this.fleet.nowMs - 50 * MINUTE).toISOString().slice(11, 16)
    this.#newest = this.#release({ windows: [{ start, length: '1h' }] })
  }

  #stop(action: 'pause' | 'abort'): void {
    const { members } = this.fleet
    const control = members.control(this.#newest, { action, resume: this.#resumes })
    this.#expectNoStart(action, 2 * HOUR)
    if (action === 'abort') {
      members.run(HOUR)
      this.#newest = this.#release()
      return
    }
    members.control(this.#newest, { action: 'resume', resume: ++this.#resumes, lifts: [control] })
    members.run(MINUTE)
    this.fleet.wake()
  }

  #brake(): void {
    const { members } = this.fleet
    const answer = members.brake(this.#newest, 2 * HOUR, 1, Math.floor(members.nowMs / SECOND))
    if (answer !== 'accepted') this.faults.push(`the brake was ${answer}`)
    this.#expectNoStart('brake', 2 * HOUR - SECOND)
  }

  /** Forged followers come and go, and then peers withhold all records for a while. */
  #forge(): void {
    for (const count of [2 ** 40, 0, followers]) {
      this.fleet.count = count
      this.fleet.wake()
      this.fleet.run(MINUTE)
    }
  }

  #expectNoStart(cause: string, forMs: number): void {
    const { fleet } = this
    const sinceMs = fleet.nowMs
    fleet.wake()
    fleet.run(forMs)
    const begun = fleet.starts.filter(
      ({ release, atMs }) => atMs > sinceMs && release === toHex(this.#newest)
    )
    if (begun.length > 0) this.faults.push(`${begun.length} followers began despite a ${cause}`)
  }
}

/** Returns the violation, or null. Any seven seeds in a row begin with every kind of event. */
export function playFollowerSpread(seed: number): string | null {
  const random = new SeededRandom(seed + 1)
  const pick = <T>(items: readonly T[]): T => items[Math.floor(random.next() * items.length)]!
  const spreadMs = pick(spreadsMs)
  const played = [events[seed % events.length]!, pick(events)]
  const history = new History(seed, spreadMs)
  for (const event of played) history.play(event)
  history.finish()
  if (history.faults.length === 0) return null
  return `spread ${spreadMs} ms, ${played.join(', ')}: ${history.faults.join('; ')}`
}

import type Hyperswarm from 'hyperswarm'
import type { Discovery } from 'hyperswarm'
import { toHex } from '../../base/bytes.ts'
import type { Meeting } from './shards.ts'

/** The topics that a swarm is joined to, changed as a whole; connections outlast them. */
export class Topics {
  readonly #swarm: Pick<Hyperswarm, 'join'>
  readonly #joined = new Map<
    string,
    { readonly discovery: Discovery; readonly announces: boolean }
  >()

  constructor(swarm: Pick<Hyperswarm, 'join'>) {
    this.#swarm = swarm
  }

  /** Joins what is new, and leaves what is not among these. */
  meet(meetings: readonly Meeting[], onError: (error: unknown) => void): void {
    const wanted = new Map(meetings.map((meeting) => [toHex(meeting.topic), meeting]))
    for (const [name, { discovery, announces }] of this.#joined) {
      if (wanted.get(name)?.announces === announces) continue
      this.#joined.delete(name)
      discovery.destroy().catch(onError)
    }
    for (const [name, { topic, announces }] of wanted) {
      if (this.#joined.has(name)) continue
      const discovery = this.#swarm.join(topic, { server: announces, client: true })
      this.#joined.set(name, { discovery, announces })
    }
  }

  /** Looks all of them up again. */
  refresh(onError: (error: unknown) => void): void {
    for (const { discovery } of this.#joined.values()) discovery.refresh().catch(onError)
  }

  async leave(): Promise<void> {
    const all = [...this.#joined.values()]
    this.#joined.clear()
    await Promise.all(all.map(({ discovery }) => discovery.destroy()))
  }
}

import type Hyperswarm from 'hyperswarm'
import type { Discovery } from 'hyperswarm'
import { toHex } from '../../../core/base/bytes.ts'
import type { TopicSubscription } from './topic-shards.ts'

export type OnError = (error: unknown) => void

/** Tracks the topics that a swarm has joined. Leaving a topic does not close connections. */
export class JoinedTopics {
  readonly #swarm: Pick<Hyperswarm, 'join'>
  readonly #joined = new Map<string, { discovery: Discovery; announces: boolean }>()

  constructor(swarm: Pick<Hyperswarm, 'join'>) {
    this.#swarm = swarm
  }

  /** Joins the given topics and leaves all others. */
  update(subscriptions: readonly TopicSubscription[], onError: OnError): void {
    const wanted = new Map(subscriptions.map((entry) => [toHex(entry.topic), entry]))
    for (const [name, { discovery, announces }] of this.#joined) {
      if (wanted.get(name)?.announces === announces) continue
      this.#joined.delete(name)
      discovery.destroy().catch(onError)
    }
    for (const [name, { topic, announces, looksUp = true }] of wanted) {
      if (this.#joined.has(name)) continue
      const discovery = this.#swarm.join(topic, { server: announces, client: looksUp })
      this.#joined.set(name, { discovery, announces })
    }
  }

  /** Repeats the lookup of every topic. */
  refresh(onError: OnError): void {
    for (const { discovery } of this.#joined.values()) discovery.refresh().catch(onError)
  }

  async leave(): Promise<void> {
    const all = [...this.#joined.values()]
    this.#joined.clear()
    await Promise.all(all.map(({ discovery }) => discovery.destroy()))
  }
}

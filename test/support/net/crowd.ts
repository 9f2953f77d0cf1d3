/** Many apps whose swarms Upswell shares, and a release that spreads among them in stages. */
import { alloc, type Bytes } from '../../../lib/core/base/bytes.ts'
import { sampleItems } from '../../../lib/core/base/collections.ts'
import { peersInMax } from '../../../lib/core/base/limits.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { guestTurnMs } from '../../../lib/net/gossip/admission/inbound-limits.ts'
import { SharedSwarm } from '../../../lib/net/gossip/discovery/shared-swarm.ts'
import { discoveryTopic, sourceTopic } from '../../../lib/net/gossip/discovery/topic-shards.ts'
import { ModelNetwork, ModelSwarm } from './model-swarm.ts'

const networkId = alloc(32).fill(1)
const tree = alloc(32).fill(2)
const tickMs = 5 * SECOND

export interface Installation {
  swarm: ModelSwarm
  shared: SharedSwarm | null
  hasFiles: boolean
}

export class Crowd {
  readonly network: ModelNetwork
  readonly installations: Installation[] = []
  /** The most connections that Upswell has taken from any app at any time. */
  mostTaken = 0
  /** The swarms on which Upswell runs, and whether each has the release's files. */
  readonly #running = new Map<ModelSwarm, { readonly hasFiles: boolean }>()
  readonly #friends = new Set<ModelSwarm>()

  constructor(seed: number) {
    this.network = new ModelNetwork(seed)
  }

  /** Like a real one, it dials twelve peers, and closes the inbound connections beyond its limit. */
  startSeeder(): ModelSwarm {
    const swarm = new ModelSwarm(this.network)
    const found = [...this.network.announced(discoveryTopic(networkId))]
    for (const other of sampleItems(this.network.random, found, 12))
      swarm.joinPeer(other.keyPair.publicKey)
    swarm.join(discoveryTopic(networkId))
    swarm.join(sourceTopic(networkId, null))
    const { clock } = this.network
    const sinceMs = new Map<ModelSwarm, number>()
    swarm.on('connection', ({ remote }) => {
      const inbound = [...swarm.connections].filter(({ isInitiator }) => !isInitiator)
      sinceMs.set(remote, clock.steadyMs())
      if (inbound.length <= peersInMax) return
      const oldest = inbound[0]!.remote
      const hasHadTurn = clock.steadyMs() >= sinceMs.get(oldest)! + guestTurnMs
      clock.after(0, () => swarm.disconnect(hasHadTurn ? oldest : remote))
    })
    this.#running.set(swarm, { hasFiles: true })
    return swarm
  }

  add(): Installation {
    const installation = { swarm: this.#newSwarm(), shared: null, hasFiles: false }
    this.installations.push(installation)
    this.subscribe(installation)
    return installation
  }

  subscribe(installation: Installation): void {
    const { swarm } = installation
    const offeredTree = (): Bytes | null => (installation.hasFiles ? tree : null)
    const gossiping = (): Bytes[] => this.peersOf(swarm).map(({ keyPair }) => keyPair.publicKey)
    const options = { network: networkId, swarm, offeredTree }
    installation.shared = new SharedSwarm(this.network, options, { onConnection: noop, gossiping })
    this.#running.set(swarm, installation)
    void installation.shared.open((error) => {
      throw error
    })
  }

  /** The connections stay open, except that of a seeder. */
  unsubscribe(installation: Installation, seeder?: ModelSwarm): void {
    void installation.shared?.close()
    installation.shared = null
    this.#running.delete(installation.swarm)
    seeder?.disconnect(installation.swarm)
  }

  restart(installation: Installation): void {
    const { shared, swarm } = installation
    this.stop(swarm)
    // Stops its timers, but leaves its announcements behind.
    const topics = [discoveryTopic(networkId), sourceTopic(networkId, tree)]
    const stale = topics.filter((topic) => this.network.announced(topic).has(swarm))
    void shared?.close().then(() => {
      for (const topic of stale) this.network.announced(topic).add(swarm)
    })
    installation.swarm = this.#newSwarm()
    this.subscribe(installation)
  }

  stop(swarm: ModelSwarm): void {
    this.#running.delete(swarm)
    swarm.kill()
  }

  /** A user without Upswell dials in. The app's next lookup shows that it is one of its peers. */
  addFriend({ swarm }: Installation): void {
    const friend = new ModelSwarm(this.network)
    this.#friends.add(friend)
    friend.connect(swarm)
    this.network.clock.after(10 * MINUTE, () =>
      swarm.peers.get(friend.name)?.topics.push(alloc(32))
    )
  }

  peersOf(swarm: ModelSwarm): readonly ModelSwarm[] {
    return [...swarm.connections].flatMap(({ remote }) =>
      this.#running.has(remote) ? [remote] : []
    )
  }

  /** The number of installations that a statement from `origin` does not reach. */
  countCutOff(origin: ModelSwarm): number {
    const reached = new Set([origin])
    for (const swarm of reached) for (const peer of this.peersOf(swarm)) reached.add(peer)
    return this.installations.filter(({ swarm }) => !reached.has(swarm)).length
  }

  /** Lets `due` download from their peers. Returns how many lack the files after `withinMs`. */
  async download(
    due: readonly Installation[],
    withinMs: number,
    onDownloaded: (installation: Installation) => void = noop
  ): Promise<number> {
    let lacking = due.filter(({ hasFiles }) => !hasFiles)
    for (let ms = 0; ms < withinMs && lacking.length > 0; ms += tickMs) {
      const served = lacking.filter(({ swarm }) =>
        this.peersOf(swarm).some((peer) => this.#running.get(peer)!.hasFiles)
      )
      for (const one of lacking) if (!served.includes(one)) one.shared?.findSource(tree)
      await this.network.run(tickMs)
      for (const one of served) {
        one.hasFiles = true
        onDownloaded(one)
      }
      lacking = lacking.filter(({ hasFiles }) => !hasFiles)
    }
    return lacking.length
  }

  #newSwarm(): ModelSwarm {
    const swarm = new ModelSwarm(this.network)
    return swarm.on('connection', () => {
      const taken = [...swarm.connections].filter(({ remote }) => !this.#friends.has(remote))
      this.mostTaken = Math.max(this.mostTaken, taken.length)
    })
  }
}

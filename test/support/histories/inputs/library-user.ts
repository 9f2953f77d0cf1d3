/** A program that embeds the library: a real subscription, and the loop of the library's guide. */
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { isOtaError, OtaError } from '../../../../lib/core/base/errors.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { sleep } from '../../../../lib/core/base/sleep.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { Artifact } from '../../../../lib/core/records/authority/release.ts'
import type { StatusReport } from '../../../../lib/core/records/status-report.ts'
import { formatJoin } from '../../../../lib/core/trust/join-string.ts'
import type { SubscriptionIo } from '../../../../lib/library/subscribe/components.ts'
import type {
  FailureCause,
  Subscription
} from '../../../../lib/library/subscribe/subscribe-types.ts'
import { openSubscription } from '../../../../lib/library/subscribe/open-subscription.ts'
import type { ReleaseStore } from '../../../../lib/net/feed/release-store.ts'
import type { GossipNetwork } from '../../../../lib/net/gossip/gossip-network.ts'
import { openIdentity } from '../../../../lib/net/replica/identity.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { makeMembership, type MembershipSpec } from '../../core/statements.ts'
import { AppHost } from '../app-host.ts'
import type { Process } from '../network.ts'
import type { Published } from '../published.ts'
import type { World } from '../world.ts'

interface ProgramWorld extends Pick<World, 'network' | 'seed' | 'checker' | 'log' | 'onFailure'> {
  readonly eras: { readonly name: string }
  readonly membership: Partial<MembershipSpec>
  later(task: () => Promise<void>): void
  onTurn(user: LibraryUser, release: Published): void
}

const folder = '/library/node'
/** The program notices failing requests after this time. */
const noticeMs = MINUTE

export class LibraryUser extends AppHost {
  node: Subscription | null = null
  platform = 'linux-x64'
  /** The program's user puts off every update. */
  isDeclining = false
  /** It records the metric `errors`. */
  measures = false
  /** The releases that it has given to `failed`. */
  readonly failed = new Set<Published>()
  /** Set to get its status, which it otherwise does not share. */
  onStatus: ((read: () => StatusReport) => void) | null = null
  previous: Published | null = null
  readonly #world: ProgramWorld
  readonly #random: SeededRandom
  #running: Published | null = null
  #offered: Published | null = null
  #isInstalling = false
  #membership: Uint8Array | null = null
  #fetches = 0

  constructor(world: ProgramWorld, on: 'member' | 'follower') {
    super(world.network, on === 'member' ? 'server' : 'follower', 'library')
    this.#world = world
    this.#random = new SeededRandom(world.seed * 256 + this.id)
  }

  get runs(): string | null {
    return this.#running?.name ?? null
  }

  get installed(): string | null {
    return this.runs
  }

  /** `shipped` is the release that came with the program. */
  async boot(shipped?: Published): Promise<void> {
    if (this.key === null) await this.#enrol()
    const process = await this.spawn()
    const { id } = this.network.founded
    this.#running ??= shipped ?? null
    const options = {
      network: formatJoin(id, { version: 1, id }),
      folder,
      channel: this.wishes.channel,
      platform: this.platform,
      shareStatus: this.onStatus !== null,
      name: this.name,
      eras: [this.#world.eras.name],
      log: noop,
      ...(shipped && { running: shipped.name })
    }
    const node = openSubscription(this.#io(process), options)
    node.on('turn', ({ release }) => this.#onTurn(release.id))
    node.on('halted', ({ undo, back }) => undo && back !== null && this.goBack())
    await node.ready()
    const announce = () => this.#membership === null || process.publish(this.#membership)
    announce()
    process.authority.onChange(announce)
    if (this.measures) this.#measure(node, process)
    this.#isInstalling = false
    this.#offered = null
    this.node = node
    this.process = process
    this.network.rewire()
  }

  async stop(): Promise<void> {
    const { node } = this
    this.node = null
    await node?.close()
    this.kill()
  }

  /** Installs the release whose turn it has put off. */
  accept(): void {
    this.isDeclining = false
    this.#world.later(() => this.#install())
  }

  goBack(): void {
    if (this.previous === null || this.node === null) return
    this.#world.log(`${this.name} goes back to ${this.previous.seq}`)
    this.node.running(this.previous.name)
    this.#running = this.previous
    this.previous = null
  }

  fail(release: Published, cause: FailureCause): void {
    this.#world.log(`${this.name} reports a failure of ${release.seq}`)
    if (this.role === 'server') this.#world.onFailure(this, release.name)
    this.failed.add(release)
    this.node!.failed(release.name, cause)
    if (this.#running !== release) return
    this.#running = this.previous
    this.previous = null
  }

  async #enrol(): Promise<void> {
    const { network, disk } = this
    const ports = { disk, random: this.#random, nowMs: network.nowMs }
    await disk.makeFolder('/library')
    const { pair } = await openIdentity(ports, folder, { format: 'raw' })
    this.key = pair.key
    if (this.role !== 'server' || this.#world.checker.isOpen) return
    const { inviteFields, certificateFields } = this.#world.membership
    this.#membership = makeMembership({
      network: network.founded.id,
      slot: this.id,
      node: 0,
      inviteFields: { slots: 256, ...inviteFields },
      certificateFields: { ...certificateFields, node: pair.key }
    }).wire
    await disk.writeDurable(`${folder}/membership`, this.#membership)
  }

  #onTurn(name: string): void {
    this.#offered = this.#world.checker.find(name)!
    this.#world.onTurn(this, this.#offered)
    this.#world.later(() => this.#install())
  }

  async #install(): Promise<void> {
    const [release, node, process] = [this.#offered, this.node, this.process]
    if (release === null || node === null || this.isDeclining || this.#isInstalling) return
    this.#offered = null
    this.#isInstalling = true
    try {
      await node.fetch(release.name, `/library/${++this.#fetches}`)
      await sleep(process!.clock, release.build.startMs)
      this.#start(release)
    } catch (error) {
      // Closing the subscription ends a download.
      if (!isOtaError(error) && this.node === node) throw error
    }
    this.#isInstalling = false
    await this.#install()
  }

  #start(release: Published): void {
    if (this.node === null) return
    const { quality } = release.build
    this.#world.log(`${this.name} starts ${release.seq}`)
    if (quality === 'crash') return this.fail(release, 'crash')
    this.node.running(release.name)
    this.previous = this.#running
    this.#running = release
    this.#world.checker.observe()
    if (quality === 'errors') this.#notice(release)
  }

  #measure(node: Subscription, { clock }: Pick<Process, 'clock'>): void {
    clock.after(30 * SECOND, () => {
      if (this.node !== node) return
      const fails = this.#running?.build.quality === 'errors'
      if (fails && this.role === 'server') this.#world.onFailure(this, this.runs!)
      for (let i = 0; i < 30; i++) node.metric('errors', Number(fails && i % 3 === 0))
      this.#measure(node, { clock })
    })
  }

  #notice(release: Published): void {
    this.network.after(noticeMs, () => {
      if (this.#running !== release) return
      if (this.node === null) this.#notice(release)
      else this.fail(release, 'health')
    })
  }

  #io(process: Process): SubscriptionIo {
    const { clock } = process
    const fetchTree = async ({ tree }: Artifact, { into }: { readonly into: string }) => {
      await sleep(clock, (2 + 15 * this.#random.next()) * SECOND)
      const key = toHex(tree.key)
      if (![this, ...this.peers].some(({ trees }) => trees.has(key)))
        throw new OtaError('NO_PEERS', 'no peer has the release')
      this.trees.add(key)
      await this.disk.makeFolder(into)
    }
    const resource = { ready: noop, close: noop }
    const store = { ...resource, openFeeds: noop, onBlock: () => noop, rebuild: async () => {} }
    const status = {
      status: { ...process.status, refresh: noop },
      failures: { serve: noop },
      names: { report: ({ read }: { read: () => StatusReport }) => this.onStatus?.(read) }
    }
    return {
      clock,
      disk: this.disk,
      random: this.#random,
      log: noop,
      shared: process,
      network: () => ({
        createStore: () => ({ ...store, fetchTree }) as unknown as ReleaseStore,
        createGossip: async () =>
          Object.assign(process, resource, status) as unknown as GossipNetwork
      })
    }
  }
}

/** A server: a real `Node` whose app, downloads and traffic are simulated. */
import { OwnEvidenceLog } from '../../../lib/core/authority/own-evidence-log.ts'
import { toHex } from '../../../lib/core/base/bytes.ts'
import { OtaError } from '../../../lib/core/base/errors.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import { VERSION } from '../../../lib/core/base/package-version.ts'
import { sleep } from '../../../lib/core/base/sleep.ts'
import { SECOND } from '../../../lib/core/base/units.ts'
import type { StatusReport } from '../../../lib/core/records/status-report.ts'
import { buildFleetReport } from '../../../lib/daemon/status/publish-status.ts'
import type { KeyPair } from '../../../lib/core/trust/keys.ts'
import { Node } from '../../../lib/daemon/node/node.ts'
import type { Artifact } from '../../../lib/core/records/authority/release.ts'
import { configuredOptions } from '../../../lib/daemon/assembly/configured-options.ts'
import { parseLayer } from '../../../lib/host/config/read-config.ts'
import { FakeStore } from '../daemon/fake-store.ts'
import { makeMembership, nodePair, type MembershipSpec } from '../core/statements.ts'
import { AppHost } from './app-host.ts'
import { App, type AppWorld } from './app.ts'
import type { LostFiles } from './hardships.ts'
import type { Process } from './network.ts'
import { configLayer } from './wishes.ts'
import type { NodeDeps, NodeOptions } from '../../../lib/daemon/node/dependencies.ts'

export interface ServerWorld extends AppWorld<Server> {
  onEvent(server: Server, event: string, facts: Readonly<Record<string, unknown>>): void
  onFatal(error: unknown): void
  /** For a world with another kind of app, and what its nodes need for that. */
  createApp?(server: Server): App
  equip?(
    server: Server,
    process: Process
  ): Promise<{ deps: Partial<NodeDeps>; options: Partial<NodeOptions> }>
}

/** A machine that runs a node, with or without an invite. */
export class NodeHost extends AppHost {
  readonly app: App
  node: Node | null = null
  slot = 0
  invite = 1
  /** The trees for which it has found no source. */
  readonly missed = new Set<string>()
  /** The facts `stopped …` that its node has announced itself. */
  readonly hasStopped = new Set<string>()
  /** The trees that its operator has imported. */
  readonly imported = new Set<string>()
  /** While it supplies no peer, its trees are here. */
  unseeded: Set<string> | null = null
  /** How and when it last stopped. */
  departure: { readonly atMs: number; readonly isOrderly: boolean } | null = null
  readonly #world: ServerWorld
  #pair!: KeyPair
  #membership!: Uint8Array

  constructor(world: ServerWorld, role: 'server' | 'follower' = 'server') {
    super(world.network, role)
    this.#world = world
    this.enrol()
    this.app = world.createApp?.(this) ?? new App(this, world)
  }

  /** Claims a slot, with the key that belongs to it. Call it while the node is down. */
  enrol({ slot = this.id, inviteFields, ...spec }: Partial<MembershipSpec> = {}): void {
    const node = (this.#world.seed * 256 + slot) % 2 ** 24
    this.#pair = nodePair(node)
    this.key = this.#pair.key
    this.slot = slot
    this.invite = spec.invite ?? 1
    this.#membership = makeMembership({
      network: this.network.founded.id,
      slot,
      node,
      inviteFields: { slots: 256, ...inviteFields },
      certificateFields: { issuedMs: this.network.nowMs },
      ...spec
    }).wire
  }

  get installed(): string | null {
    return this.app.pointer?.release ?? null
  }

  get runs(): string | null {
    const { routed, slots } = this.app
    return routed === null ? null : (slots[routed]?.release ?? null)
  }

  async boot(): Promise<void> {
    const process = await this.spawn()
    const { authority, pool, clock } = process
    const { disk, app } = this
    const identity = { network: this.network.founded.id, pair: this.#pair }
    const isInvited = this.role === 'server' && this.network.founded.trust.membership !== 'open'
    app.boot(clock)
    const extra = await this.#world.equip?.(this, process)
    const node = new Node(
      { clock, disk, log: noop },
      {
        authority,
        pool,
        ownEvidence: await OwnEvidenceLog.open(disk, 'home/said', identity),
        deployer: app,
        store: this.#store(process),
        gossip: process,
        describeDiskShortfall: async () => (app.isDiskFull ? 'the disk is full' : ''),
        checkDisk: async () => (app.isDiskFull ? { code: 'NO_SPACE', freeBytes: 0 } : null),
        traffic: { read: async () => app.measure(), split: async () => false },
        ...extra?.deps
      },
      {
        ...identity,
        membership: !isInvited || pool.isOpen ? null : this.#membership,
        platform: 'linux-x64',
        ...configuredOptions(parseLayer(configLayer(this.wishes.settings))!),
        daemon: VERSION,
        pids: { daemon: 2, launcher: 1 },
        ...extra?.options
      },
      (error) => this.#world.onFatal(error)
    )
    node.onEvent((event, facts) => this.#world.onEvent(this, event, facts))
    await node.ready()
    const announce = () => !isInvited || pool.isOpen || process.publish(this.#membership)
    announce()
    authority.onChange(announce)
    if (!this.isHeld) await node.unhold()
    await node.attach()
    this.node = node
    this.process = process
    this.network.rewire()
  }

  /** A server that is down is released when it starts. */
  async setHold(isHeld: boolean): Promise<void> {
    await (isHeld ? this.node?.hold() : this.node?.unhold())
    this.holdUntil(isHeld ? Infinity : -Infinity)
  }

  /** What it answers when a publisher asks for its status. */
  async report(): Promise<StatusReport> {
    const [status, why] = [await this.node!.status(), await this.node!.why(null)]
    return buildFleetReport({ status, why, name: this.name, failures: [] })
  }

  async stop(isOrderly: boolean): Promise<void> {
    if (isOrderly) {
      const leaving = this.node?.leave()
      await this.network.run(2 * SECOND)
      await leaving
    }
    this.departure = { atMs: this.network.nowMs, isOrderly }
    this.app.runs.stop(isOrderly)
    this.node = null
    this.kill()
  }

  /** Call it while the server is down. */
  async lose(files: LostFiles): Promise<void> {
    this.app.lines = []
    this.app.notes.clear()
    if (files !== 'journal') this.app.pointer = null
    if (files === 'home') await this.disk.remove('home')
  }

  #store({ clock }: Process): FakeStore {
    const isOffered = ({ key }: Artifact['tree']): boolean =>
      this.unseeded?.has(toHex(key)) === true ||
      [this, ...this.peers].some(({ trees }) => trees.has(toHex(key)))
    const fetchTree = async ({ tree }: Artifact, { signal }: { signal: AbortSignal }) => {
      await sleep(clock, (2 + 15 * this.network.random.next()) * SECOND, signal)
      signal.throwIfAborted()
      if (!isOffered(tree)) {
        this.missed.add(toHex(tree.key))
        throw new OtaError('NO_PEERS', 'no peer has the release')
      }
      const kept = this.unseeded ?? this.trees
      kept.add(toHex(tree.key))
    }
    const waitForHolder = async (tree: Artifact['tree'], signal: AbortSignal) => {
      while (!signal.aborted && !isOffered(tree)) await sleep(clock, 20 * SECOND, signal)
    }
    const drop = async ({ key }: Artifact['tree']) => void this.trees.delete(toHex(key))
    const hasWhole = async ({ key }: Artifact['tree']) =>
      this.imported.has(toHex(key)) && this.trees.has(toHex(key))
    return Object.assign(new FakeStore(), { fetchTree, waitForHolder, drop, hasWhole })
  }
}

/** A node whose reports count. */
export class Server extends NodeHost {}

/** A node of a public network that has no invite. */
export class Follower extends NodeHost {
  constructor(world: ServerWorld) {
    super(world, 'follower')
  }
}

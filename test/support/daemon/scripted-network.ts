/** A real node in a network whose statements the test signs itself. */
import type { TestContext } from 'brittle'
import type { Bytes } from '../../../lib/core/base/bytes.ts'
import { DAY, HOUR } from '../../../lib/core/base/units.ts'
import type { Release } from '../../../lib/core/records/authority/release.ts'
import type { Statement } from '../../../lib/core/records/authority/statement.ts'
import { compareSignedRecords, readSignedRecord } from '../../../lib/core/records/bundle.ts'
import { formatJoin } from '../../../lib/core/trust/join-string.ts'
import type { TrustDump } from '../../../lib/daemon/trust-dump/types.ts'
import { callDaemon } from '../../../lib/net/control/client.ts'
import type { ImportSummary } from '../../../lib/net/offline/import-bundle.ts'
import * as build from '../core/statements.ts'
import { dialAsRogue, greeted, type Rogue } from '../net/rogue-peer.ts'
import { Site, type SiteNode } from './damage/site.ts'
import { writeBundle } from './raw-bundle.ts'

export class ScriptedNetwork {
  readonly node: SiteNode
  readonly id: Bytes
  readonly #t: TestContext
  readonly #spec: build.TrustSpec
  readonly #issuedMs = Date.now() - HOUR
  readonly #first: Statement

  private constructor(t: TestContext, node: SiteNode, spec: build.TrustSpec) {
    const issuedMs = this.#issuedMs
    this.#t = t
    this.#spec = { membership: 'open', feeds: [], issuedMs, expiresMs: issuedMs + DAY, ...spec }
    this.node = node
    const { id, first } = build.foundNetwork(this.#spec)
    this.id = id
    this.#first = first
  }

  /** The node has joined, and has not started yet. */
  static async create(t: TestContext, spec: build.TrustSpec = {}): Promise<ScriptedNetwork> {
    const network = new ScriptedNetwork(t, (await Site.create(t)).node(), spec)
    await network.node.must('join', formatJoin(network.id))
    await network.importStatements([network.#first])
    return network
  }

  static async start(t: TestContext, spec: build.TrustSpec = {}): Promise<ScriptedNetwork> {
    const network = await ScriptedNetwork.create(t, spec)
    await network.node.start()
    return network
  }

  /** The head of a statement under the first trust. A higher `order` is issued later. */
  head(order: number): Release['head'] {
    return build.headUnder(1, this.id, this.#issuedMs + order)
  }

  /** By default on a channel that the node does not follow, since its tree does not exist. */
  release(seq: number, fields: Partial<Release> = {}, signers = [1, 2]): Statement {
    const all = { head: this.head(seq), channel: 'beta', seq, label: `${seq}`, ...fields }
    return build.signRelease(this.id, build.makeRelease(this.id, all), signers)
  }

  trust(fields: build.TrustSpec, signers = [1, 2]): Statement {
    return build.signTrust(this.id, build.makeTrust({ ...this.#spec, ...fields }), signers)
  }

  /** Returns the summary, or the error code if nothing was imported. */
  async import(records: readonly Bytes[]): Promise<ImportSummary | string> {
    const path = `${this.node.home}.bundle`
    await writeBundle(path, this.id, { records, order })
    const { exit, final } = await this.node.command('import', path)
    // Cast: the command comes from this build.
    return exit === 0 ? (final?.data as unknown as ImportSummary) : `${final?.code}`
  }

  /** Returns how many statements were new, or the error code. */
  async importStatements(statements: readonly Statement[]): Promise<number | string> {
    const result = await this.import(statements.map(build.wire))
    return typeof result === 'string' ? result : result.statements.new
  }

  /** What the daemon holds. Throws if it is down. */
  async held(): Promise<TrustDump> {
    const socket = `${this.node.home}/run/ctl.sock`
    // Cast: the daemon comes from this build.
    return (await callDaemon(socket, { method: 'GET', path: '/trust' })) as TrustDump
  }

  async connect(): Promise<Rogue> {
    const address = `${this.node.logged('ready')?.['address']}`
    const peer = await dialAsRogue(this.#t, this, { address })
    await greeted(peer)
    return peer
  }
}

/** The numbers from 1 to `count`. */
export const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1)

const order = (a: Bytes, b: Bytes): number =>
  compareSignedRecords(readSignedRecord(a), readSignedRecord(b))

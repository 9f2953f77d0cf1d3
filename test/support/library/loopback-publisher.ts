import { join } from 'node:path'
import type { TestContext } from 'brittle'
import { Authority } from '../../../lib/core/authority/authority.ts'
import { toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { DAY } from '../../../lib/core/base/units.ts'
import { Pool } from '../../../lib/core/evidence/pool.ts'
import { ReleaseStore } from '../../../lib/net/feed/release-store.ts'
import type { GossipOptions } from '../../../lib/net/gossip/options.ts'
import { GossipNetwork } from '../../../lib/net/gossip/gossip-network.ts'
import { realClock } from '../../../lib/host/system/clock.ts'
import { realRandom } from '../../../lib/host/system/random.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import type { Artifact, Release } from '../../../lib/core/records/authority/release.ts'
import type { Statement } from '../../../lib/core/records/authority/statement.ts'
import { formatJoin } from '../../../lib/core/trust/join-string.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { packFolder, writeTree, type TreeSpec } from '../core/artifact/trees.ts'
import {
  foundNetwork,
  headUnder,
  idOfStatement,
  makeControl,
  makeRelease,
  person,
  signControl,
  signRelease,
  wire as bytesOf,
  type TestNetwork
} from '../core/statements.ts'
import type { ReportedFailure } from '../../../lib/core/records/failure-report.ts'
import { boxPairOf } from '../../../lib/core/trust/private/box.ts'
import { openFailures, requestFailures } from '../../../lib/publisher/fleet/fetch-failures.ts'
import { testPolicy } from '../core/policy.ts'
import type { Release as PackedRelease } from '../net/feed/releases.ts'
import { inviteText } from './invite-text.ts'
import type { Result } from '../../../lib/core/evidence/reports/result.ts'

const clock = realClock()
const silent = (): void => {}

/** A single-stage plan with immediate rollout and rollback, and no controls or shadow runs. */
export const immediatePolicy = testPolicy({
  plan: {
    nodes: 1,
    stages: [
      {
        population: 0,
        sharePpm: 1_000_000,
        bakeMs: 1_000,
        maxCanaries: 25,
        maxBaseline: 25,
        minCanaries: 0,
        minBaseline: 0,
        approve: 0
      }
    ],
    holdBackPpm: 0,
    jitter: 0,
    prefetchMs: 0
  },
  halt: { undoSpreadMs: 0 },
  approvals: { shadow: 'off' }
})

/** A real peer on loopback that serves statements and releases signed with test keys. */
export class LoopbackPublisher {
  readonly network: TestNetwork
  readonly #t: TestContext
  readonly #root: string
  readonly #authority: Authority
  readonly #store: ReleaseStore
  readonly #pool: Pool
  readonly #gossip: GossipNetwork
  readonly #nowMs: number

  private constructor(t: TestContext, root: string, deps: Deps) {
    this.#t = t
    this.#root = root
    this.network = deps.network
    this.#authority = deps.authority
    this.#store = deps.store
    this.#pool = deps.pool
    this.#gossip = deps.gossip
    this.#nowMs = deps.nowMs
  }

  static async create(
    t: TestContext,
    bootstrap: GossipOptions['bootstrap'] = 'none',
    membership: 'enrolled' | 'open' = 'enrolled',
    tcp: number | null = null
  ): Promise<LoopbackPublisher> {
    const root = await t.tmp()
    const nowMs = clock.wallMs() - DAY
    const network = foundNetwork({ issuedMs: nowMs, expiresMs: nowMs + 365 * DAY, membership })
    const disk = realDisk()
    const folder = join(root, 'publisher')
    for (const name of ['trusted', 'pending']) await disk.makeFolder(join(folder, name))
    const authority = await Authority.open(disk, silent, {
      folder,
      join: { network: network.id, checkpoint: null },
      nowMs: () => clock.wallMs()
    })
    await authority.intake(bytesOf(network.first), 'test')
    const pool = new Pool(authority.trustState)
    const store = new ReleaseStore(clock, realRandom(), silent, {
      disk,
      folder: join(folder, 'store')
    })
    await store.ready()
    const gossip = openGossip(authority, pool, { bootstrap, tcp })
    await gossip.ready()
    gossip.onStream((stream, peer) => store.replicate(stream, peer))
    authority.onChange((trustState) => pool.setContext({ trustState }))
    t.teardown(() => gossip.close(), { order: 1 })
    t.teardown(() => store.close(), { order: 2 })
    return new LoopbackPublisher(t, root, { network, authority, store, pool, gossip, nowMs })
  }

  /** The join string. It has a checkpoint, so a first install needs no further sources. */
  get join(): string {
    return formatJoin(this.network.id, { version: 1, id: this.network.id })
  }

  get address(): string {
    return this.#gossip.address() ?? ''
  }

  get tcpAddress(): string {
    return this.#gossip.tcpAddress() ?? ''
  }

  /** A path inside the test's temporary folder. */
  folder(name: string): string {
    return join(this.#root, name)
  }

  /** Packs and seeds a tree, and publishes it signed by signers 1 and 2. */
  async release(seq: number, files: TreeSpec, fields: Partial<Release> = {}): Promise<Published> {
    const folder = await writeTree(this.folder(`tree-${seq}`), files)
    const { pack, artifact } = await packFolder(folder)
    await this.#store.buildTreeCore(pack)
    return await this.publish(seq, [artifact], fields)
  }

  /** Seeds a release that was packed with patches, and publishes it. */
  async releaseWithPatches(
    seq: number,
    built: PackedRelease,
    fields: Partial<Release> = {}
  ): Promise<Published> {
    await this.#store.buildTreeCore(built.pack)
    if (built.patches !== null) await this.#store.buildPatchCore(built.patches)
    return await this.publish(seq, [built.artifact], fields)
  }

  async publish(
    seq: number,
    artifacts: readonly Artifact[],
    fields: Partial<Release> = {}
  ): Promise<Published> {
    const { id } = this.network
    const head = headUnder(1, id, this.#nowMs + seq * 1_000)
    const body = makeRelease(id, { seq, label: `1.0.${seq}`, head, artifacts, ...fields })
    const statement = signRelease(id, body)
    await this.admit(statement)
    return { id: idOfStatement(statement), name: toZ32(idOfStatement(statement)) }
  }

  /** Returns the contents of an invite file, signed by signer 4. */
  invite(slots = 4): string {
    return inviteText(this.network.id, this.#nowMs - DAY, slots)
  }

  /** The latest report of each reporter. */
  reports(release: Bytes): readonly (Result & { readonly dataMask: number })[] {
    return this.#pool
      .reporters(toHex(release))
      .map(({ result, live }) => ({ ...result, dataMask: live.dataMask }))
  }

  /** Resolves once the report of the release's only reporter matches. */
  async waitForReport(release: Bytes, matches: (result: Result) => boolean): Promise<void> {
    await new Promise<void>((resolve) => {
      const check = (): void => {
        const [reporter] = this.#pool.reporters(toHex(release))
        if (reporter === undefined || !matches(reporter.result)) return
        stop()
        resolve()
      }
      const stop = this.#gossip.onChange(check)
      check()
    })
  }

  /** The status reports that it has received, with their nodes' keys. */
  statuses(): ReturnType<GossipNetwork['status']['table']['list']> {
    return this.#gossip.status.table.list()
  }

  /** Asks a node as a signer does. Null if the node refuses. */
  async failuresOf(node: Bytes): Promise<readonly ReportedFailure[] | null> {
    const query = { node, withinMs: 60_000, signal: new AbortController().signal }
    const answer = await requestFailures(clock, { gossip: this.#gossip }, query)
    if (answer === null) throw new Error('the node did not answer')
    return answer.sealed && openFailures(node, answer.sealed, boxPairOf(person(1)))
  }

  /** Goes offline for good. */
  async leave(): Promise<void> {
    await this.#gossip.close()
  }

  async abort(release: Bytes): Promise<void> {
    const { id } = this.network
    const head = headUnder(1, id, this.#nowMs + 60_000)
    await this.admit(signControl(id, makeControl(id, release, { action: 'abort', head })))
  }

  async admit(statement: Statement): Promise<void> {
    const verdict = await this.#authority.intake(bytesOf(statement), 'test')
    this.#t.is(verdict.tag, 'admitted', 'the publisher admits what was signed')
  }
}

export interface Published {
  readonly id: Bytes
  readonly name: string
}

interface Deps {
  readonly network: TestNetwork
  readonly authority: Authority
  readonly store: ReleaseStore
  readonly pool: Pool
  readonly gossip: GossipNetwork
  readonly nowMs: number
}

function openGossip(
  authority: Authority,
  pool: Pool,
  { bootstrap, tcp }: Pick<GossipOptions, 'bootstrap'> & { readonly tcp: number | null }
): GossipNetwork {
  return new GossipNetwork(clock, realRandom(), silent, {
    authority,
    pool,
    options: {
      network: authority.trustState.network,
      keyPair: null,
      port: null,
      tcp,
      host: '127.0.0.1',
      peers: [],
      bootstrap,
      rendezvous: false,
      membership: null,
      nodePair: null,
      settleMs: () => 500
    }
  })
}

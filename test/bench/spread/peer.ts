import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { packTree } from '../../../lib/core/artifact/pack.ts'
import { Authority } from '../../../lib/core/authority/authority.ts'
import { fromHex, toHex } from '../../../lib/core/base/bytes.ts'
import type { Clock } from '../../../lib/core/base/ports.ts'
import { SECOND } from '../../../lib/core/base/units.ts'
import { Pool } from '../../../lib/core/evidence/pool.ts'
import { ReleaseStore } from '../../../lib/net/feed/release-store.ts'
import { GossipNetwork } from '../../../lib/net/gossip/gossip-network.ts'
import { realClock } from '../../../lib/host/system/clock.ts'
import { realRandom } from '../../../lib/host/system/random.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { compileLess } from '../../../lib/host/system/v8-flags.ts'
import type { Artifact } from '../../../lib/core/records/authority/release.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import { foundNetwork, testNowMs, wire as bytesOf } from '../../support/core/statements.ts'

/**
 * A benchmark node with a real gossip network and store. The seed publishes TREE; the others fetch
 * it on request and serve their blocks.
 *
 *   node peer.js FOLDER BOOTSTRAP [TREE]
 */
const [folder = '', bootstrap = '', tree] = process.argv.slice(2)
const platform = 'linux-x64'

const report = (value: unknown): void => {
  process.stdout.write(`${JSON.stringify(value)}\n`)
}

/** Encrypted streams, kept for their byte counters. */
const streams: { readonly rawBytesRead: number }[] = []

/** Real time, offset to the date of the test statements. Timers keep the process alive. */
const real = realClock()
const clock: Clock = {
  wallMs: () => testNowMs + real.steadyMs(),
  steadyMs: () => real.steadyMs(),
  after: (delayMs, fn) => {
    const timer = setTimeout(fn, delayMs)
    return () => clearTimeout(timer)
  }
}

/** An artifact as JSON, sent in place of a signed release. */
export interface ArtifactJson {
  readonly digest: string
  readonly entries: number
  readonly bytes: number
  readonly core: { readonly key: string; readonly blocks: number; readonly bytes: number }
}

function serialize(artifact: Artifact): ArtifactJson {
  const { treeDigest, entries, bytes, tree: core } = artifact
  return { digest: toHex(treeDigest), entries, bytes, core: { ...core, key: toHex(core.key) } }
}

function deserialize({ digest, entries, bytes, core }: ArtifactJson): Artifact {
  const ref = { ...core, key: fromHex(core.key) }
  const id = { component: '', platform, treeDigest: fromHex(digest) }
  return { ...id, entries, bytes, tree: ref, patch: null }
}

async function openWire(): Promise<GossipNetwork> {
  const network = foundNetwork()
  const disk = realDisk()
  const authority = await Authority.open(disk, noop, {
    folder: join(folder, 'home'),
    join: { network: network.id, checkpoint: null },
    nowMs: () => clock.wallMs()
  })
  await authority.intake(bytesOf(network.first), 'the bench')
  const [host = '', port = ''] = bootstrap.split(':')
  const gossip = new GossipNetwork(clock, realRandom(), noop, {
    authority,
    pool: new Pool(authority.trustState),
    options: {
      network: network.id,
      keyPair: null,
      port: null,
      host: null,
      peers: [],
      bootstrap: [{ host, port: Number(port) }],
      rendezvous: false,
      dataPort: process.env['BENCH_DATA_PORT'] === 'off' ? 'off' : 'any',
      membership: null,
      nodePair: null
    }
  })
  await gossip.ready()
  return gossip
}

async function openStore(gossip: GossipNetwork): Promise<ReleaseStore> {
  const options = { disk: realDisk(), folder: join(folder, 'store'), cache: true }
  const store = new ReleaseStore(clock, realRandom(), noop, options)
  await store.ready()
  gossip.onStream((stream, info) => {
    streams.push(stream as (typeof streams)[number])
    store.replicate(stream, info)
  })
  return store
}

/** Total bytes received, excluding packet headers. */
function receivedBytes(): number {
  return streams.reduce((sum, stream) => sum + stream.rawBytesRead, 0)
}

/** Reports the peer count every second. */
function countPeers(gossip: GossipNetwork): void {
  report({ peers: gossip.peers().length })
  clock.after(SECOND, () => countPeers(gossip))
}

compileLess()
const gossip = await openWire()
const store = await openStore(gossip)
if (tree !== undefined) {
  const pack = await packTree(realDisk(), tree, platform)
  await store.buildTreeCore(pack)
  const { treeDigest, entries, bytes, core } = pack
  const artifact = { component: '', platform, treeDigest, entries, bytes, tree: core, patch: null }
  report({ published: serialize(artifact) })
} else {
  report({ open: true })
}
countPeers(gossip)
createInterface({ input: process.stdin }).on('line', (line) => {
  const artifact = deserialize(JSON.parse(line) as ArtifactJson)
  const before = receivedBytes()
  store
    .fetchTree(artifact, { into: join(folder, 'tree') })
    .then(() => report({ done: true, came: receivedBytes() - before }))
    .catch((error: unknown) => report({ failed: String(error) }))
})

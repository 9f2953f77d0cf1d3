// Tests bundle import: statements are validated as if from a peer, cores are stored only for
// admitted releases, and a full disk changes nothing.
import test, { type TestContext } from 'brittle'
import { join } from 'node:path'
import { MemoryDisk } from '../../support/core/memory-disk.ts'
import { toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { OtaError } from '../../../lib/core/base/errors.ts'
import { CoreHasher } from '../../../lib/core/artifact/core-hasher.ts'
import { importBundle, type ImportSummary } from '../../../lib/net/offline/import-bundle.ts'
import type { BundleStorage } from '../../../lib/net/offline/bundle-storage.ts'
import { writeBundle, type CoreSource } from '../../../lib/net/feed/bundle/write.ts'
import type { Artifact } from '../../../lib/core/records/authority/release.ts'
import type { Statement } from '../../../lib/core/records/authority/statement.ts'
import { disk, noise } from '../../support/core/artifact/trees.ts'
import { bareNode, type TestNode } from '../../support/core/authority.ts'
import {
  foundNetwork,
  idOfStatement,
  makeArtifact,
  makeRelease,
  makeTrust,
  signRelease,
  signTrust,
  testNowMs,
  wire
} from '../../support/core/statements.ts'
import { codeOf } from '../../support/error-code.ts'
import { Pool } from '../../../lib/core/evidence/pool.ts'

const network = foundNetwork()
const blocks = [noise(300, 1), noise(200, 2)]

function makeCore(all: readonly Bytes[]): CoreSource {
  const hasher = new CoreHasher()
  for (const block of all) hasher.push(block)
  async function* each(): AsyncGenerator<Bytes> {
    for (const block of all) yield await Promise.resolve(block)
  }
  return { core: hasher.core(), blocks: each }
}

const tree = makeCore(blocks)
const artifact: Artifact = { ...makeArtifact(), tree: tree.core, patch: null }
const body = makeRelease(network.id, { artifacts: [artifact] })

interface Fixture {
  readonly deps: BundleStorage
  readonly node: TestNode
  /** Keys of the cores that are stored, in hex. */
  readonly stored: Set<string>
  /** Store operations and trust state changes, in order. */
  readonly operations: string[]
}

/** Creates import dependencies with a fake store. */
async function setUp(
  t: TestContext,
  diskState: 'full' | 'empty' | 'breaks' = 'empty'
): Promise<Fixture> {
  const home = await t.tmp()
  const node = await bareNode(network, { disk: new MemoryDisk() })
  const stored = new Set<string>()
  const operations: string[] = []
  node.authority.onChange(() => operations.push('believed'))
  const deps: BundleStorage = {
    disk: {
      ...disk,
      freeBytes: async () => await Promise.resolve(diskState === 'full' ? 1_000 : 1e12)
    },
    home,
    authority: node.authority,
    pool: new Pool(node.authority.trustState),
    store: {
      hasWhole: async ({ key }) => await Promise.resolve(stored.has(toHex(key))),
      rebuild: () => Promise.resolve('sparse'),
      cipherOf: () => Promise.resolve(null),
      blocks: () => {
        throw new Error('nothing is read')
      },
      buildTreeCore: async ({ core, blocks: all }) => {
        if (diskState === 'breaks') throw new OtaError('NO_SPACE', 'the core store could not write')
        let count = 0
        for await (const _ of all()) count += 1
        operations.push(`stored ${count}`)
        stored.add(toHex(core.key))
      },
      drop: async ({ key }) => {
        operations.push('dropped')
        stored.delete(toHex(key))
        await Promise.resolve()
      }
    },
    nowMs: () => testNowMs,
    offerEvidence: () => ({ answer: 'ignored', id: null, spread: 'none', ref: null }),
    versionFolder: () => null
  }
  return { deps, node, stored, operations }
}

interface Content {
  readonly statements: readonly Statement[]
  readonly cores?: readonly CoreSource[]
  readonly evidence?: readonly Bytes[]
}

async function importContent({ deps }: Fixture, content: Content): Promise<ImportSummary> {
  const file = join(deps.home, 'file.bundle')
  const { statements, cores = [tree], evidence = [] } = content
  const records = [...statements.map(wire), ...evidence]
  await writeBundle(disk, file, { network: network.id, records, cores })
  return await importBundle(deps, { file, platform: 'linux-x64' })
}

test('cores are stored before the release is announced', async (t) => {
  const fixture = await setUp(t)
  const view = await importContent(fixture, {
    statements: [network.first, signRelease(network.id, body)]
  })
  t.alike(view.statements, { new: 2, known: 0, refused: 0 })
  t.alike(view.cores, { new: 1, known: 0, left: 0 })
  t.is(fixture.operations[0], 'stored 2')
  t.ok(fixture.operations.includes('believed'))
  const again = await importContent(fixture, {
    statements: [network.first, signRelease(network.id, body)]
  })
  t.alike(again.statements, { new: 0, known: 2, refused: 0 })
  t.alike(again.cores, { new: 0, known: 1, left: 0 })
})

test('cores of a release below its threshold are not stored', async (t) => {
  const fixture = await setUp(t)
  const short = signRelease(network.id, body, [1])
  t.is(
    await codeOf(importContent(fixture, { statements: [network.first, short] })),
    'THRESHOLD_NOT_MET'
  )
  t.is(fixture.stored.size, 0)
  t.is(fixture.node.authority.trustState.releases.length, 0)
  const completed = await importContent(fixture, {
    statements: [signRelease(network.id, body, [2])]
  })
  t.is(completed.cores.left, 0, 'the second signature admits the release and its core')
  t.is(fixture.node.authority.trustState.releases.length, 1)
})

test('cores that no release needs here are skipped', async (t) => {
  const fixture = await setUp(t)
  const statements = [network.first, signRelease(network.id, body)]
  const unreferenced = makeCore([noise(99, 7)])
  const view = await importContent(fixture, { statements, cores: [tree, unreferenced] })
  t.alike(view.cores, { new: 1, known: 0, left: 1 })
  t.absent(fixture.stored.has(toHex(unreferenced.core.key)))
  const macArtifact = { ...artifact, platform: 'darwin-arm64' }
  const other = makeRelease(network.id, { artifacts: [macArtifact], seq: 2 })
  const elsewhere = await setUp(t)
  const mac = await importContent(elsewhere, {
    statements: [network.first, signRelease(network.id, other)]
  })
  t.alike(mac.cores, { new: 0, known: 0, left: 1 }, 'other platforms are skipped')
})

test('a trust rotation is applied before the statements that depend on it', async (t) => {
  const fixture = await setUp(t)
  const t2 = makeTrust({ version: 2 })
  const second = signTrust(network.id, t2, [1, 2, 3])
  const head = { ...body.head, trustVersion: 2, trustId: idOfStatement(second) }
  const release = signRelease(network.id, { ...body, head })
  const view = await importContent(fixture, { statements: [release, second, network.first] })
  t.alike(view.statements.refused, 0)
  t.is(fixture.node.authority.trustState.trust?.body.version, 2)
  t.is(fixture.stored.size, 1)
  const alone = await setUp(t)
  t.is(
    await codeOf(importContent(alone, { statements: [release] })),
    'TRUST_GAP',
    'without its trust'
  )
})

test('on a full disk, neither cores nor statements are imported', async (t) => {
  for (const diskState of ['full', 'breaks'] as const) {
    const fixture = await setUp(t, diskState)
    const content = { statements: [network.first, signRelease(network.id, body)] }
    t.is(await codeOf(importContent(fixture, content)), 'NO_SPACE')
    t.alike([fixture.stored.size, fixture.operations.length], [0, 0], diskState)
    t.is(fixture.node.authority.trustState.trust, null)
  }
})

test('unusable evidence is ignored', async (t) => {
  const fixture = await setUp(t)
  const statements = [network.first, signRelease(network.id, body)]
  const view = await importContent(fixture, { statements, evidence: [new Uint8Array(120).fill(1)] })
  t.is(view.evidence, 0)
})

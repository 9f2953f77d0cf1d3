// Stores that have no core of a release exchange it from their installed folders.
import { chmodSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import test, { type TestContext } from 'brittle'
import { plainOtaJson } from '../../../../lib/core/artifact/plain-ota-json.ts'
import { verifyTree } from '../../../../lib/core/artifact/scan.ts'
import { alloc, fromText, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import type { Clock } from '../../../../lib/core/base/ports.ts'
import { coreCipher } from '../../../../lib/core/trust/private/core-cipher.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realRandom } from '../../../../lib/host/system/random.ts'
import { openBlock, sealBlock } from '../../../../lib/net/feed/folders/folder-blocks.ts'
import * as wire from '../../../../lib/net/feed/folders/folder-link.ts'
import { FolderServer } from '../../../../lib/net/feed/folders/folder-server.ts'
import { muxOf } from '../../../../lib/net/feed/own-core-replication.ts'
import type { StoreOptions } from '../../../../lib/net/feed/store-session.ts'
import {
  disk,
  noise,
  packFolder,
  prose,
  writeTree,
  type TreeSpec
} from '../../../support/core/artifact/trees.ts'
import { codeOf } from '../../../support/error-code.ts'
import { baseOf, publish, release, spec, type Release } from '../../../support/net/feed/releases.ts'
import { link, openStore, type End, type TestStore } from '../../../support/net/feed/stores.ts'
import { until } from '../../../support/wait.ts'

const timeout = { timeout: 120_000 }
const network = alloc(32).fill(9)
const speed = 4
const clock: Clock = {
  ...realClock(),
  steadyMs: () => performance.now() * speed,
  after(delayMs, fn) {
    const timer = setTimeout(fn, delayMs / speed)
    return () => clearTimeout(timer)
  }
}

let peers = 0
let trees = 0

/** The end of a connection, and what gossip has told it about the other end. */
function end({ store }: TestStore, seeds = true): End {
  const key = alloc(32).fill(++peers)
  const peer = { isBehind: false, key, network, seeds }
  return { store: { replicate: (stream) => store.replicate(stream, peer) } }
}

async function open(t: TestContext, options: Partial<StoreOptions> = {}): Promise<TestStore> {
  return await openStore(t, await t.tmp(), { clock, ...options })
}

/** Without patches, which take long to make. */
async function packed(root: string, files: TreeSpec): Promise<Release> {
  const folder = await writeTree(`${root}/${++trees}`, files)
  return { ...(await packFolder(folder)), folder, patches: null }
}

function holding({ artifact, folder }: Release): Pick<StoreOptions, 'findFolders'> {
  return { findFolders: async () => ({ artifact, folders: [`${folder}-missing`, folder] }) }
}

/** Answers like a store that has `built`, and lets `change` alter each block's answer. */
function server(built: Release, change: (body: Bytes, block: number) => Bytes | null): End {
  const deps = { clock, disk, random: realRandom(), log: () => {}, cipherOf: async () => null }
  const honest = new FolderServer(deps, holding(built).findFolders!)
  const serve = async (request: wire.FolderRequest): Promise<Bytes | null> => {
    const body = await honest.serve(request)
    return request.block === null ? body : change(body!, request.block)
  }
  const replicate = (stream: object) =>
    void new wire.FolderLink({ clock, mux: muxOf(stream), network, serve })
  return { store: { replicate } }
}

function flip(body: Bytes): Bytes {
  const flipped = openBlock(body, null).map((byte) => byte ^ 1)
  return sealBlock(flipped, null, realRandom())
}

async function fetch(node: TestStore, { artifact }: Release, options = {}) {
  const into = `${node.folder}/tree`
  await node.store.fetchTree(artifact, { into, ...options })
  await verifyTree(disk, into, artifact)
  return node.log.findLast(({ event }) => event === 'fetched')!.facts as {
    route: string
    bytes: number
  }
}

test('a folder costs about as much as the chunks of the core', timeout, async (t) => {
  const root = await t.tmp()
  const files = { ...spec(1), empty: '', 'copy/same.js': prose(50_000, 5), big: prose(600_000, 2) }
  const old = await packed(root, files)
  const built = await packed(root, { ...files, added: prose(100_000, 8) })
  const [holder, newcomer, behind] = [await open(t, holding(built)), await open(t), await open(t)]
  for (const node of [newcomer, behind]) link(t, end(holder), end(node))
  const [whole, update] = await Promise.all([
    fetch(newcomer, built),
    fetch(behind, built, { reuse: [old.folder] })
  ])
  t.alike([whole.route, update.route], ['folder', 'folder'])
  t.ok(whole.bytes < 1.3 * built.artifact.tree.bytes, `${whole.bytes} bytes`)
  t.ok(update.bytes < 100_000, `an older version needs only ${update.bytes} bytes`)
  t.alike(readdirSync(`${newcomer.folder}/partial`), [], 'no block is left over')
})

test('a patch is preferred, also from a peer that connects late', timeout, async (t) => {
  const root = await t.tmp()
  const old = await release(root, spec(1, 100_000))
  const built = await release(root, spec(2, 100_000), [old])
  const [holder, node] = [await open(t, holding(built)), await open(t)]
  await holder.store.buildPatchCore(built.patches!)
  const fetched = fetch(node, built, { bases: [baseOf(old)] })
  await until(() => node.log.some(({ event }) => event === 'index-failed'))
  link(t, end(holder), end(node))
  t.is((await fetched).route, 'patch')
})

test('wrong blocks are refused, and do not discredit an honest peer', timeout, async (t) => {
  const root = await t.tmp()
  const built = await packed(root, { data: noise(300_000, 1) })
  const other = await packed(root, { data: noise(300_000, 2) })
  const liars = {
    'another tree': server(other, (body) => body),
    'other content': server(built, (body, block) => (block === 0 ? body : flip(body))),
    'too much': server(built, () => sealBlock(alloc(1_000_000), null, realRandom())),
    'one wrong block': server(built, (body, block) => [body, flip(body)][block] ?? null)
  }
  const holder = await open(t, holding(built))
  const attempt = async ([name, liar]: [string, End]): Promise<void> => {
    const node = await open(t)
    link(t, liar, end(node))
    const fetched = fetch(node, built)
    await until(() => node.log.some(({ event }) => event === 'way-failed'))
    t.absent(existsSync(`${node.folder}/tree`), `${name}: nothing is installed`)
    link(t, end(holder), end(node))
    t.is((await fetched).route, 'folder')
  }
  await Promise.all(Object.entries(liars).map(attempt))
})

test('an interrupted download resumes after a restart', timeout, async (t) => {
  const built = await packed(await t.tmp(), { data: noise(1_000_000, 1) })
  const [holder, first] = [await open(t, holding(built)), await open(t)]
  link(t, end(holder), end(first), { bytesMax: 900_000 })
  const stop = new AbortController()
  const onProgress = ({ bytes }: { bytes: number }) => bytes > 400_000 && stop.abort('stopped')
  t.is(await codeOf(fetch(first, built, { signal: stop.signal, onProgress })), 'stopped')
  await first.store.close()
  const second = await openStore(t, first.folder, { clock })
  link(t, end(holder), end(second))
  t.ok((await fetch(second, built)).bytes < 620_000)
})

test('a private release is encrypted for those who have its key', timeout, async (t) => {
  const plain = await packed(await t.tmp(), { secret: noise(5_000, 1) })
  const cipher = coreCipher(alloc(32).fill(3), plain.artifact.tree)
  const [holder, reader] = [
    await open(t, { ...holding(plain), cipherOf: async () => cipher }),
    await open(t, { cipherOf: async () => cipher })
  ]
  link(t, end(holder), end(reader))
  const received: Promise<Bytes | null>[] = []
  const replicate = (stream: object): void => {
    const deps = { clock, mux: muxOf(stream), network, serve: async () => null }
    const stranger = new wire.FolderLink(deps)
    for (const block of [0, 1, 1]) received.push(stranger.ask({ tree: alloc(32), block }))
  }
  link(t, end(holder), { store: { replicate } })
  const [head, once, again] = (await Promise.all(received)).map((body) => Buffer.from(body!))
  const content = readFileSync(`${plain.folder}/secret`)
  t.absent(head!.includes('secret') || once!.includes(content.subarray(0, 16)))
  t.is(await codeOf(() => openBlock(head!, null)), 'HASH_MISMATCH')
  t.ok(content.equals(openBlock(once!, cipher)))
  t.unlike(once!.subarray(16), again!.subarray(16), 'no key stream is used twice')
  t.is((await fetch(reader, plain)).route, 'folder')

  const noKey = new OtaError('NO_KEY', 'the key is gone')
  const cipherOf = (): Promise<never> => Promise.reject(noKey)
  const deps = { clock, disk, random: realRandom(), log: () => {}, cipherOf }
  const keyless = new FolderServer(deps, holding(plain).findFolders!)
  t.is(await keyless.serve({ tree: alloc(32), block: 1 }), null, 'without the key, nothing is sent')
})

test('only the content of the signed tree is ever sent', timeout, async (t) => {
  const root = await t.tmp()
  const commented = '{ "ota": 1, "name": "app" } // the app'
  const otaJson = plainOtaJson(fromText(commented))
  const built = await packed(root, { 'ota.json': otaJson, data: 'signed' })
  const deps = { clock, disk, random: realRandom(), log: () => {}, cipherOf: async () => null }
  const serverOf = (folder: string) =>
    new FolderServer(deps, holding({ ...built, folder }).findFolders!)
  const tree = built.artifact.tree.key
  const extra = await writeTree(`${root}/extra`, { 'ota.json': otaJson, data: 'signed', own: 'x' })
  t.is(await serverOf(extra).serve({ tree, block: 0 }), null)
  const edited = { 'ota.json': commented, data: 'signed' }
  const shipped = await writeTree(`${root}/shipped`, edited)
  t.ok(await serverOf(shipped).serve({ tree, block: 1 }), 'packing has removed the comment')
  const honest = serverOf(built.folder)
  t.ok(await honest.serve({ tree, block: 1 }))
  t.is(await honest.serve({ tree, block: 2 }), null, 'there is no such block')
  chmodSync(`${built.folder}/data`, 0o644)
  writeFileSync(`${built.folder}/data`, 'secret')
  t.is(await honest.serve({ tree, block: 1 }), null)
  t.is(await honest.serve({ tree, block: null }), null)
})

test('a copy counts while a lasting peer can serve all of it', timeout, async (t) => {
  const built = await packed(await t.tmp(), spec(1))
  const publisher = await open(t)
  await publish(publisher, built)
  const [seeder, brief, empty] = [await open(t), await open(t, holding(built)), await open(t)]
  for (const node of [seeder, brief]) await publish(node, built)
  link(t, end(seeder), end(publisher))
  link(t, end(brief), end(publisher, false))
  link(t, end(empty), end(publisher))
  // A peer before 0.33.0 has no channel for folders.
  const older = link(t, await open(t), end(publisher))
  link(t, end(await open(t, holding(built))), end(publisher))
  const count = (): number => publisher.store.seeders(built.artifact).length
  await until(() => publisher.store.holders(built.artifact.tree) === 2 && count() >= 2)
  t.is(count(), 2, "the seeder's core and the installation's folder")
  await disk.remove(`${built.folder}/readme.txt`)
  await until(() => count() === 1)
  t.ok(older.isOpen())
})

test('a store knows when a peer has last downloaded a core', timeout, async (t) => {
  const built = await packed(await t.tmp(), spec(1))
  const [publisher, seeder] = [await open(t), await open(t)]
  await publish(publisher, built)
  const uploadedMs = (): number => publisher.store.lastUploadMs([built.artifact.tree])
  t.is(uploadedMs(), -Infinity)
  link(t, end(seeder), end(publisher))
  await seeder.store.fetchCore(built.artifact.tree, {})
  t.ok(uploadedMs() > -Infinity)
})

test('the messages have their specified bytes', (t) => {
  const tree = alloc(32).fill(0xaa)
  t.is(toHex(wire.encodeRequest({ id: 1, tree, block: null })), `01${'aa'.repeat(32)}00`)
  t.is(toHex(wire.encodeRequest({ id: 2, tree, block: 5 })), `02${'aa'.repeat(32)}0105`)
  t.is(toHex(wire.encodeAnswer({ id: 2, body: fromText('ab') })), '02026162')
  const bytes = wire.encodeRequest({ id: 300, tree, block: 70_000 })
  t.is(wire.decodeRequest(bytes).block, 70_000)
  t.is(wire.decodeAnswer(wire.encodeAnswer({ id: 7, body: alloc(0) })).body.byteLength, 0)
})

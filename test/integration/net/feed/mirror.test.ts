// Fetching verified releases from static mirrors, over loopback HTTP and from a folder.
import test from 'brittle'
import { stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { verifyTree } from '../../../../lib/core/artifact/scan.ts'
import { writeMirror } from '../../../../lib/net/feed/mirror/write.ts'
import { coreTableBytes } from '../../../../lib/core/records/mirror.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { disk, prose } from '../../../support/core/artifact/trees.ts'
import { baseOf, publish, release, spec, type Release } from '../../../support/net/feed/releases.ts'
import { link, openStore } from '../../../support/net/feed/stores.ts'
import {
  client,
  clientWith,
  fetchInto,
  files,
  createMirror,
  network,
  serve
} from './mirror-server.ts'
import { DrivenClock } from '../../../support/clocks.ts'

test('a node without peers fetches from a folder and over HTTP', async (t) => {
  const first = await release(await t.tmp(), spec(1, 100_000))
  const folder = await createMirror(t, [first])
  const web = await serve(t, files(folder))
  const urls = [folder, `file://${folder}`, web.url]
  await Promise.all(
    urls.map(async (url) => {
      const node = await client(t, url)
      await fetchInto(t, node, first)
      t.alike(node.mirrors.views(), [{ url, dropped: null }])
    })
  )
  t.ok(web.sent > 0)
})

test('a node with a base downloads only the patch', async (t) => {
  const top = await t.tmp()
  const before = await release(top, spec(1, 100_000))
  const after = await release(top, spec(2, 100_000), [before])
  const folder = await createMirror(t, [before, after])
  const web = await serve(t, files(folder))
  const node = await client(t, web.url)
  await fetchInto(t, node, after, { bases: [baseOf(before)] })
  t.is(node.log.find(({ event }) => event === 'fetched')?.facts?.['route'], 'patch')
  const whole = after.artifact.tree.bytes
  t.ok(web.sent < whole / 3, `${web.sent} bytes sent, the tree has ${whole}`)
})

test('a server without range support works', async (t) => {
  const first = await release(await t.tmp(), spec(1, 100_000))
  const web = await serve(t, files(await createMirror(t, [first]), { ranges: false }))
  await fetchInto(t, await client(t, web.url), first)
  t.pass('the whole tree was downloaded')
})

test('credentials reach the server but not logs or status', async (t) => {
  const first = await release(await t.tmp(), spec(1, 100_000))
  const web = await serve(t, files(await createMirror(t, [first]), { login: 'ana:schlüssel' }))
  const urlWithLogin = web.url.replace('//', '//ana:schl%C3%BCssel@')
  const node = await client(t, urlWithLogin)
  await fetchInto(t, node, first)
  t.alike(node.mirrors.views(), [{ url: web.url, dropped: null }])
  t.absent(JSON.stringify(node.mirrorLog).includes('schl'))
})

test('blocks from a mirror are stored and served to peers', async (t) => {
  const first = await release(await t.tmp(), spec(1, 100_000))
  const node = await client(t, await createMirror(t, [first]))
  await fetchInto(t, node, first)
  t.ok(await node.store.hasWhole(first.artifact.tree), 'every block was kept')
  const other = await openStore(t, join(await t.tmp(), 'other'))
  link(t, node, other)
  const into = join(await t.tmp(), 'again')
  await other.store.fetchTree(first.artifact, { into })
  await verifyTree(disk, into, first.artifact)
})

test('peers are preferred over mirrors', async (t) => {
  const first = await release(await t.tmp(), spec(1, 100_000))
  const web = await serve(t, files(await createMirror(t, [first])))
  // Peers have a second to answer, which a loaded machine can exceed.
  const node = await clientWith(t, { clock: new DrivenClock() }, [web.url])
  const seeder = await openStore(t, join(await t.tmp(), 'seeder'))
  await publish(seeder, first)
  link(t, seeder, node)
  await fetchInto(t, node, first)
  t.is(web.requests, 0)
})

test('updating a mirror removes stale cores and keeps unrelated files', async (t) => {
  const first = await release(await t.tmp(), spec(1, 100_000))
  const second = await release(await t.tmp(), { ...spec(2), 'more.txt': prose(90_000, 9) })
  const folder = await createMirror(t, [first])
  const fileOf = ({ artifact }: Release): string => join(folder, 'cores', toZ32(artifact.tree.key))
  await writeFile(join(folder, 'cores', 'README'), 'by hand')
  const before = await stat(fileOf(first))
  t.is(before.size, coreTableBytes(first.artifact.tree.blocks) + first.artifact.tree.bytes)
  const parts = { network, statements: [], evidence: [] }
  const carried = { core: second.pack.core, blocks: () => second.pack.blocks() }
  const kept = await writeMirror(disk, folder, {
    ...parts,
    // two releases may have one tree
    cores: [carried, carried],
    keep: [first.artifact.tree]
  })
  t.is(kept.cores.length, 2, 'cores listed in keep remain')
  const made = await writeMirror(disk, folder, { ...parts, cores: [carried], keep: [] })
  t.alike([made.cores.length, made.written], [1, 0], 'existing cores are not rewritten')
  t.absent(await stat(fileOf(first)).catch(() => null))
  t.ok(await stat(join(folder, 'cores', 'README')))
  const mismatched = { core: first.pack.core, blocks: () => second.pack.blocks() }
  await t.exception(
    async () => await writeMirror(disk, folder, { ...parts, cores: [mismatched], keep: [] })
  )
  t.absent(await stat(fileOf(first)).catch(() => null), 'nothing half-written is left')
})

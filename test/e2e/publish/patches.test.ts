// Compares the download sizes that `pack` predicts with the bytes a node transfers.
import test, { type TestContext } from 'brittle'
import { readdirSync, writeFileSync } from 'node:fs'
import { readRequest } from '../../../lib/publisher/drafts/request.ts'
import type { Artifact } from '../../../lib/core/records/authority/release.ts'
import { disk, prose } from '../../support/core/artifact/trees.ts'
import { link as connect, openStore, type TestStore } from '../../support/net/feed/stores.ts'
import {
  InProcessSigners,
  useFastKeyDerivation,
  type Line
} from '../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

/** An 800 kB file in which each version changes different bytes. */
function program(version: number): Uint8Array {
  const text = prose(800_000, 17)
  for (let v = 2; v <= version; v += 1) {
    for (let at = v * 37; at < text.byteLength; at += 50_001) text[at] = 90 - (v % 20)
  }
  return text
}

function writeVersion(signers: InProcessSigners, version: number): void {
  signers.writeBuild('build', `1.0.${version}`)
  writeFileSync(signers.file('build/program.txt'), program(version))
}

/** Packs, proposes, signs and commits `build`. Returns the result of `pack`. */
async function release(signers: InProcessSigners, name: string): Promise<Line['data']> {
  const packed = await signers.must('a', 'pack', 'file:build', '-o', `file:${name}.pack`)
  const kind = ['--channel', 'stable', '--kind', 'code', '-o', `file:${name}.req`]
  await signers.must('a', 'propose', `file:${name}.pack`, ...kind)
  const answers = await signers.sign(name, 'a')
  await signers.must('a', 'commit', `file:${name}.req`, ...answers, '--alone')
  return packed
}

async function artifactIn(signers: InProcessSigners, name: string): Promise<Artifact> {
  const { body } = await readRequest(disk, signers.file(`${name}.req`))
  const artifact = body.tag === 'release' ? body.release.artifacts[0] : undefined
  if (artifact === undefined) throw new Error(`${name} has no artifact`)
  return artifact
}

/** Fetches over a new connection and counts the bytes in both directions. */
async function fetchOver(
  t: TestContext,
  [from, to]: readonly [TestStore, TestStore],
  artifact: Artifact,
  options: Parameters<TestStore['store']['fetchTree']>[1]
): Promise<{ readonly wire: number; readonly route: unknown }> {
  const link = connect(t, from, to)
  await to.store.fetchTree(artifact, options)
  await link.cut()
  const logged = to.log.findLast(({ event }) => event === 'fetched')
  return { wire: link.bytes.value, route: logged?.facts?.['route'] }
}

interface Download {
  readonly way: string
  readonly bytes: number
}

test('an update is predicted and downloaded as a patch', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'])
  writeVersion(signers, 1)
  const first = await release(signers, 'r1')
  t.alike(first['updates'], [], 'no previous release')
  // The build folder is overwritten, so the patch base must come from the store.
  writeVersion(signers, 2)
  const second = await release(signers, 'r2')
  const [update] = second['updates'] as readonly Download[]
  const coreBytes = Number(second['coreBytes'])
  t.is(update?.way, 'patch')
  t.ok((update?.bytes ?? coreBytes) < coreBytes / 100)
  t.alike(second['warnings'], [])
  t.alike(readdirSync(signers.file('home-a/work')), [], 'temporary files are removed')
  const patches = readdirSync(signers.file('home-a/packs')).filter((name) =>
    name.endsWith('.patches')
  )
  t.alike(patches, [], 'patch blocks are kept only in the store')

  const [v1, v2] = [await artifactIn(signers, 'r1'), await artifactIn(signers, 'r2')]
  const publisher = await openStore(t, signers.file('home-a/store'))
  const node = await openStore(t, signers.file('node'))
  const [oldTree, newTree] = [signers.file('v1'), signers.file('v2')]
  await fetchOver(t, [publisher, node], v1, { into: oldTree })
  const bases = [{ folder: oldTree, treeDigest: v1.treeDigest }]
  const updated = await fetchOver(t, [publisher, node], v2, { into: newTree, bases })
  t.is(updated.route, 'patch')
  t.comment(`${updated.wire} of ${coreBytes} bytes over the wire`)
  t.ok(updated.wire < coreBytes / 10, 'with all headers and proofs')

  const { way, bytes } = second['firstInstall'] as Download
  const fresh = await openStore(t, signers.file('fresh'))
  const installed = await fetchOver(t, [publisher, fresh], v2, { into: signers.file('fresh-v2') })
  t.is(installed.route, way)
  t.ok(installed.wire > bytes && installed.wire < bytes * 1.05, 'as pack predicted')
})

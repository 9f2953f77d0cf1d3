// Tests multi-platform releases, patch bases and the publisher's core retention.
import test from 'brittle'
import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { toHex } from '../../../lib/core/base/bytes.ts'
import { readRequest } from '../../../lib/publisher/drafts/request.ts'
import type { Artifact } from '../../../lib/core/records/authority/release.ts'
import { disk, prose } from '../../support/core/artifact/trees.ts'
import { link, openStore } from '../../support/net/feed/stores.ts'
import {
  InProcessSigners,
  useFastKeyDerivation,
  type PublishCliResult,
  type Line,
  loopback,
  errorOf,
  hintOf
} from '../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

const platforms = ['linux-x64', 'darwin-arm64'] as const

/** Writes a build for a platform. Each version changes a few bytes. */
function writeVersion(
  signers: InProcessSigners,
  platform: string,
  version: number,
  bytes = 30_000
): void {
  signers.writeBuild(platform, `1.0.${version}`)
  const text = prose(bytes, platform.length)
  for (let at = version; at < text.byteLength; at += 9_001) text[at] = 64 + version
  writeFileSync(signers.file(`${platform}/program.txt`), text)
}

async function pack(
  signers: InProcessSigners,
  platform: string,
  ...flags: readonly string[]
): Promise<Line['data']> {
  const args = [`file:${platform}`, '--platform', platform, '-o', `file:${platform}.pack`]
  return await signers.must('a', 'pack', ...args, ...flags)
}

/** Proposes these packs as `NAME.req`, signs and commits them. */
async function release(
  signers: InProcessSigners,
  name: string,
  packs: readonly string[],
  channel = 'stable'
): Promise<string> {
  const kind = ['--channel', channel, '--kind', 'code', '-o', `file:${name}.req`]
  const { release: id } = await signers.must('a', 'propose', ...packs, ...kind)
  await signers.must(
    'a',
    'commit',
    `file:${name}.req`,
    ...(await signers.sign(name, 'a')),
    '--alone'
  )
  return String(id)
}

async function artifactsIn(signers: InProcessSigners, name: string): Promise<readonly Artifact[]> {
  const { body } = await readRequest(disk, signers.file(`${name}.req`))
  return body.tag === 'release' ? body.release.artifacts : []
}

test('S49 a release of two platforms has patches for each, a node fetches its own', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'])
  const packs = platforms.map((platform) => `file:${platform}.pack`)
  for (const version of [1, 2]) {
    for (const platform of platforms) {
      // Large enough for the transferred bytes to tell one tree from two.
      writeVersion(signers, platform, version, 120_000)
      const { updates } = await pack(signers, platform)
      t.is((updates as readonly unknown[]).length, version - 1, `${platform} ${version}`)
    }
    await release(signers, `r${version}`, packs)
  }
  const [own, other] = await artifactsIn(signers, 'r2')
  if (own === undefined || other === undefined) throw new Error('expected two artifacts')
  t.alike([own.platform, other.platform], [...platforms])
  t.ok(own.patch !== null && other.patch !== null)
  t.not(toHex(own.patch?.key ?? own.tree.key), toHex(other.patch?.key ?? own.tree.key))

  const publisher = await openStore(t, signers.file('home-a/store'))
  const node = await openStore(t, signers.file('node'))
  for (const core of [own.tree, other.tree, own.patch, other.patch]) {
    t.ok(core !== null && (await publisher.store.hasWhole(core)), 'the core is complete')
  }
  const connection = link(t, publisher, node)
  await node.store.fetchTree(own, { into: signers.file('tree') })
  t.ok(connection.bytes.value < own.tree.bytes + 20_000, 'the other platform was not downloaded')
  t.absent(await node.store.hasWhole(other.tree))
})

test('--patch-from selects the patch base and rejects unusable ones', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'])
  const [linux, darwin] = platforms
  writeVersion(signers, linux, 1)
  await pack(signers, linux)
  const first = await release(signers, 'r1', [`file:${linux}.pack`])
  writeVersion(signers, linux, 2)
  const result = await pack(signers, linux, '--patch-from', first.slice(0, 8))
  const [update] = result['updates'] as readonly { from: string; way: string }[]
  t.alike([update?.from, update?.way], [first, 'patch'])

  const from = async (platform: string, base: string): Promise<PublishCliResult> => {
    const args = [`file:${platform}`, '--platform', platform, '-o', 'file:x.pack']
    return await signers.run('a', 'pack', ...args, '--patch-from', base)
  }
  writeVersion(signers, darwin, 1)
  const wrongPlatform = await from(darwin, first)
  t.is(wrongPlatform.exit, 2)
  t.is(errorOf(wrongPlatform), `--patch-from ${first.slice(0, 8)}: it has no build for ${darwin}`)
  t.is(hintOf(wrongPlatform), `it has ${linux}`, 'the hint lists the platforms')
  const unknown = await from(linux, 'z'.repeat(8))
  t.is(errorOf(unknown), `no release "${'z'.repeat(8)}" is known`)
  writeVersion(signers, linux, 1)
  const same = await from(linux, first)
  t.is(
    errorOf(same),
    `--patch-from ${first.slice(0, 8)}: its tree is identical to the one being packed`
  )
})

test('review shows download sizes, and only a bound without the pack', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'])
  const [linux] = platforms
  writeVersion(signers, linux, 1)
  await pack(signers, linux)
  const first = await release(signers, 'r1', [`file:${linux}.pack`])
  writeVersion(signers, linux, 2)
  await pack(signers, linux)
  const kind = ['--channel', 'stable', '--kind', 'code', '-o', 'file:r2.req']
  await signers.must('a', 'propose', `file:${linux}.pack`, ...kind)
  const review = ['review', 'file:r2.req', '--long', '--build', `file:${linux}`]
  const drafter = await signers.run('a', ...review)
  t.is(drafter.exit, 0, errorOf(drafter))
  t.ok(
    /^download +\d+ B from "1\.0\.1", [\d.]+ kB for a new node$/m.test(drafter.stdout),
    drafter.stdout
  )
  const update = /^ +update from (\w+) "1\.0\.1" \d+ B \(patch\), \d+\.\d+ % of a full/m
  t.is(update.exec(drafter.stdout)?.[1], first)
  t.ok(/^ +first install \d+\.\d kB \((chunks|solid stream)\)$/m.test(drafter.stdout))

  // Another machine has the build and the request, but not the pack.
  const remote = await signers.run('far', ...review)
  t.is(remote.exit, 0, errorOf(remote))
  t.ok(/^download +at most [\d.]+ kB$/m.test(remote.stdout), remote.stdout)
  t.absent(/update from|first install/.test(remote.stdout))
  const result = await signers.run('a', ...review, '--json')
  const data = result.lines.find(({ tag }) => tag === 'review')?.data['artifacts']
  const [artifact] = data as readonly { updates: readonly { way: string; from: string }[] }[]
  t.alike([artifact?.updates[0]?.way, artifact?.updates[0]?.from], ['patch', first])
})

test('a patch base is read while seed runs, and a missing one is reported', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'])
  const [linux] = platforms
  writeVersion(signers, linux, 1)
  await pack(signers, linux)
  const first = await release(signers, 'r1', [`file:${linux}.pack`])
  writeVersion(signers, linux, 2)
  const args = ['pack', `file:${linux}`, '-o', 'file:x.pack']
  const stop = await signers.person('a').start('seeding', 'seed', ...loopback)
  const whileSeeding = await signers.run('a', ...args, '--patch-from', first)
  t.is(whileSeeding.exit, 0, errorOf(whileSeeding))
  t.ok(whileSeeding.stdout.includes(first.slice(0, 8)), 'the seeder gives up the store')
  await stop()

  rmSync(signers.file('home-a/store'), { recursive: true })
  const without = await pack(signers, linux)
  t.alike(without['withoutPatch'], [{ from: first, why: 'gone' }])
  const gone = await signers.run('a', ...args, '--patch-from', first)
  t.is(gone.exit, 15)
  t.is(errorOf(gone), `the tree of release ${first.slice(0, 8)} is not on this machine`)
})

test('the cores of the last ten releases per channel are retained', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'])
  const [linux] = platforms
  const names = Array.from({ length: 12 }, (_, index) => `r${index + 1}`)
  writeVersion(signers, linux, 50)
  await pack(signers, linux)
  await release(signers, 'beta', [`file:${linux}.pack`], 'beta')
  for (const [index, name] of names.entries()) {
    writeVersion(signers, linux, index + 1)
    await pack(signers, linux, '--patch-memory', '128M')
    await release(signers, name, [`file:${linux}.pack`])
  }
  const store = await openStore(t, signers.file('home-a/store'))
  const isKept = async (name: string): Promise<boolean[]> => {
    const [artifact] = await artifactsIn(signers, name)
    const cores = [artifact?.tree, artifact?.patch].filter((core) => core !== undefined)
    return await Promise.all(
      cores.map(async (core) => core !== null && (await store.store.hasWhole(core)))
    )
  }
  for (const name of names.slice(0, 2)) t.alike(await isKept(name), [false, false], name)
  for (const name of names.slice(2)) t.alike(await isKept(name), [true, true], name)
  t.is((await isKept('beta'))[0], true, 'another channel has its own ten')
  const files = readdirSync(signers.file('home-a/packs'))
  const count = (end: string): number => files.filter((name) => name.endsWith(end)).length
  t.alike([count('.patches'), count('.index')], [0, 10])
  t.is(count('.manifest'), 11)
})

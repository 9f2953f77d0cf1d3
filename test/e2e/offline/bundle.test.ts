// Tests offline distribution: exporting, importing and verifying bundles and mirrors.
import test from 'brittle'
import { appendFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { disk } from '../../support/core/artifact/trees.ts'
import { hasGit, jail, createRepository, recipe } from '../../support/host/source-fixtures.ts'
import { useFastKeyDerivation, errorOf } from '../../support/cli/in-process-cli.ts'
import { OfflineNode, OfflinePublisher } from '../../support/cli/offline-nodes.ts'
import { runNodeCli } from '../../support/cli/node-cli.ts'
import { repoRoot } from '../../support/paths.ts'

useFastKeyDerivation()

test('an offline node installs from a bundle', { timeout: 400_000 }, async (t) => {
  const publisher = await OfflinePublisher.create(await t.tmp())
  const release = await publisher.release('1.0.0')
  const { signers } = publisher
  const file = signers.file('r1.bundle')
  const exported = await signers.run('a', 'export', '-o', file)
  t.is(exported.exit, 0, errorOf(exported))
  t.ok(
    exported.stdout.includes(`join    ${publisher.joinString}`),
    'it prints the newest join string'
  )

  // Import before the launcher starts.
  const first = await OfflineNode.create(t, publisher.joinString)
  const imported = await first.command('import', file)
  t.is(imported.exit, 0, imported.stderr)
  t.alike(imported.final?.data['releases'], [release])
  first.run(t)
  await first.until(({ running, state }) => running?.label === '1.0.0' && state === 'idle')

  // Import into a running node that has no releases.
  const second = await OfflineNode.create(t, publisher.joinString)
  second.run(t)
  await second.until(() => true)
  const liveImport = await second.command('import', file)
  t.is(liveImport.exit, 0, liveImport.stderr)
  await second.until(({ running }) => running?.label === '1.0.0')

  // A node can export the release it installed.
  const copy = signers.file('again.bundle')
  const again = await second.command('export', release, '-o', copy)
  t.is(again.exit, 0, again.stderr)
  t.is(again.final?.data['join'], publisher.joinString)
  const third = await OfflineNode.create(t, publisher.joinString)
  t.is((await third.command('import', copy)).exit, 0)
  const twice = await third.command('import', copy)
  t.alike(twice.final?.data['cores'], { new: 0, known: 2, left: 0 }, 'importing is idempotent')
})

test('a node that reaches only a mirror installs from it', { timeout: 400_000 }, async (t) => {
  const publisher = await OfflinePublisher.create(await t.tmp())
  const release = await publisher.release('1.0.0')
  const { signers } = publisher
  const folder = signers.file('mirror')
  const made = await signers.must('a', 'export', '--mirror', folder)
  t.alike(made['releases'], [release])
  const machine = await OfflineNode.create(t, publisher.joinString, { mirrors: [folder] })
  machine.run(t)
  await machine.until(({ running, state }) => running?.label === '1.0.0' && state === 'idle')

  // The node exports a mirror of its own through the daemon.
  const own = signers.file('own')
  const mirrored = await machine.command('export', '--mirror', own)
  t.is(mirrored.exit, 0, mirrored.stderr)
  t.alike(mirrored.final?.data['releases'], [release])
  const downstream = await OfflineNode.create(t, publisher.joinString, { mirrors: [own] })
  downstream.run(t)
  await downstream.until(({ running, state }) => running?.label === '1.0.0' && state === 'idle')
  const two = await machine.command('export', '-o', signers.file('x'), '--mirror', own)
  t.is(two.exit, 2)

  // An imported upgrade still waits for its turn in the rollout.
  const next = await publisher.release('2.0.0')
  const file = signers.file('r2.bundle')
  await signers.must('a', 'export', next, '-o', file)
  const imported = await machine.command('import', file)
  t.is(imported.exit, 0, imported.stderr)
  for (; ; await delay(200)) {
    const { final } = await machine.command('why', next)
    const all = final?.data['conditions'] as readonly { id: string; ok: boolean | null }[]
    if (all.find(({ id }) => id === 'ready')?.ok !== true) continue
    t.is(final?.data['first'], 'place', 'the tree is downloaded and the plan still applies')
    break
  }
})

test('corrupt bundles and bundles from another network are rejected', async (t) => {
  const publisher = await OfflinePublisher.create(await t.tmp())
  const { signers } = publisher
  const release = await publisher.release('1.0.0')
  const file = signers.file('r1.bundle')
  await signers.must('a', 'export', '-o', file)
  const original = readFileSync(file)
  const corrupt = (name: string, bytes: Uint8Array): string => {
    writeFileSync(signers.file(name), bytes)
    return signers.file(name)
  }
  const machine = await OfflineNode.create(t, publisher.joinString)
  const codeOf = async (path: string): Promise<unknown> =>
    (await machine.command('import', path)).final?.code
  t.is(await codeOf(signers.file('none')), 'USAGE')
  t.is(await codeOf(corrupt('short', original.subarray(0, original.length - 40))), 'INCOMPLETE')
  t.is(await codeOf(corrupt('long', Buffer.concat([original, Buffer.alloc(9)]))), 'LENGTH_EXCEEDED')
  const flipped = Buffer.from(original)
  flipped[original.length - 100]! ^= 1
  t.is(await codeOf(corrupt('bent', flipped)), 'HASH_MISMATCH')
  t.is(await codeOf(corrupt('text', Buffer.from('a letter to somebody'))), 'NOT_CANONICAL')

  // A valid bundle from another network.
  const other = await OfflinePublisher.create(await t.tmp())
  await other.release('1.0.0')
  const otherNetwork = other.signers.file('strange.bundle')
  await other.signers.must('a', 'export', '-o', otherNetwork)
  const wrong = await machine.command('import', otherNetwork)
  t.alike([wrong.exit, wrong.final?.code], [11, 'WRONG_NETWORK'])
  t.ok(wrong.final?.message?.includes('belongs to network'), wrong.final?.message)

  // Rejected imports leave nothing behind, and a valid one still works.
  const stored = await disk.list(join(machine.home, 'trusted'))
  t.alike(stored, [], 'no statement was stored')
  const dry = await machine.command('import', file, '--dry-run')
  t.alike([dry.exit, dry.final?.data['cores']], [0, 2])
  const imported = await machine.command('import', file)
  t.alike([imported.exit, imported.final?.data['releases']], [0, [release]])
  const bare = await OfflineNode.create(t, publisher.joinString)
  writeFileSync(join(bare.home, 'ota-node.toml'), '')
  t.is(
    (await bare.command('import', file)).final?.code,
    'CONFIG_INVALID',
    'no network is specified'
  )
})

test('export needs exactly one destination and a known release', async (t) => {
  const publisher = await OfflinePublisher.create(await t.tmp())
  const { signers } = publisher
  const first = await publisher.release('1.0.0')
  const second = await publisher.release('2.0.0')
  const both = await signers.run('a', 'export', '-o', 'x', '--mirror', 'y')
  t.alike([both.exit, errorOf(both)], [2, 'cannot export a file and a mirror at the same time'])
  const nowhere = await signers.run('a', 'export')
  t.alike([nowhere.exit, errorOf(nowhere)], [2, 'a bundle must be written to a file'])
  const unknown = await signers.run('a', 'export', 'zzzzzzzz', '-o', signers.file('x'))
  t.is(unknown.exit, 2)
  const older = await signers.must('a', 'export', '1.0.0', '-o', signers.file('old.bundle'))
  t.alike(older['releases'], [first])
  const machine = await OfflineNode.create(t, publisher.joinString)
  await machine.command('import', signers.file('old.bundle'))
  const known = (await machine.command('trust')).stdout
  t.ok(known.includes(first))
  t.absent(known.includes(second), 'releases without content are left out')
  const lacking = await machine.command('export', first, '-o', signers.file('z'))
  t.is(lacking.exit, 0, 'a node can re-export before its first run')
})

/** Packs a repository whose build copies the fixture app. Returns the source file argument. */
async function packSource({ signers }: OfflinePublisher): Promise<string> {
  const app = join(repoRoot, 'fixtures', 'apps', 'good')
  const otaJson = JSON.parse(readFileSync(join(app, 'ota.json'), 'utf8')) as object
  const start = ['node', 'server.js', '${PORT}', 'built']
  const copies = ['server.js', 'ota.json'].map(
    (name) => `fs.copyFileSync('${name}', 'dist/${name}')`
  )
  createRepository(signers.file('repository'), {
    'server.js': readFileSync(join(app, 'server.js'), 'utf8'),
    'ota.json': JSON.stringify({ ...otaJson, version: '1.0.0', start }),
    'build.js': ["const fs = require('fs')", "fs.mkdirSync('dist')", ...copies, ''].join('\n'),
    'ota-build.json': recipe({ env: {}, vendor: [], dependencies: [] })
  })
  const from = ['--git', signers.file('repository'), '--tag', 'v1', '--into', signers.file('tree')]
  await signers.must('a', 'pack', ...from, '-o', 'file:app.source')
  return 'file:app.source'
}

test(
  'S52 a node that builds from source installs only a matching build',
  { skip: jail === null || !hasGit, timeout: 400_000 },
  async (t) => {
    const publisher = await OfflinePublisher.create(await t.tmp())
    const { signers } = publisher
    const source = await packSource(publisher)
    await publisher.commit('r1', signers.file('tree'), source)
    await signers.must('a', 'export', '-o', signers.file('r1.bundle'))
    const builds = { more: ['[policy]', 'build = true'] }
    const machine = await OfflineNode.create(t, publisher.joinString, builds)
    const imported = await machine.command('import', signers.file('r1.bundle'))
    t.alike(imported.final?.data['cores'], { new: 3, known: 0, left: 0 }, 'tree, patches, source')
    const running = machine.run(t)
    await machine.until(({ running: now, state }) => now?.label === '1.0.0' && state === 'idle')
    await running.stop()
    const log = readFileSync(join(machine.home, 'node.log'), 'utf8')
    t.ok(/"?event"?[:=] ?"?built"?/.test(log) || / built /.test(log), 'built locally')

    // The signed tree differs from the build output, so a building node rejects it.
    const second = await OfflinePublisher.create(await t.tmp())
    const other = await packSource(second)
    writeFileSync(join(second.signers.file('tree'), 'more.js'), '// from nowhere')
    await second.commit('r1', second.signers.file('tree'), other)
    await second.signers.must('a', 'export', '-o', second.signers.file('r1.bundle'))
    const builder = await OfflineNode.create(t, second.joinString, builds)
    await builder.command('import', second.signers.file('r1.bundle'))
    const building = builder.run(t)
    const status = await builder.until(({ quarantine }) => quarantine.length > 0)
    t.alike([status.quarantine[0]?.why, status.quarantine[0]?.code], ['own', 'BUILD_MISMATCH'])
    t.is(status.running, null, 'nothing of it runs')
    // The log is copied from a pipe, so it can lag behind the status.
    await building.stop()
    const builderLog = readFileSync(join(builder.home, 'node.log'), 'utf8')
    t.ok(
      /the build produced tree [0-9a-f]{64}, but [0-9a-f]{64} was signed/.test(builderLog),
      'both digests'
    )
  }
)

const longTimeout = { timeout: 400_000 }

test('verify checks bundles and mirrors offline', longTimeout, async (t) => {
  const publisher = await OfflinePublisher.create(await t.tmp())
  await publisher.release('1.0.0')
  const { signers } = publisher
  const file = signers.file('r1.bundle')
  await signers.must('a', 'export', '-o', file)
  const verified = await runNodeCli(['verify', file, '--network', publisher.joinString, '--json'])
  t.is(verified.exit, 0, verified.stderr)
  t.alike([verified.final?.data['judged'], verified.final?.data['refused']], [2, 0])
  const mirror = signers.file('mirror')
  await signers.must('a', 'export', '--mirror', mirror)
  const same = await runNodeCli(['verify', mirror, '--network', publisher.joinString, '--json'])
  t.alike(same.final?.data, verified.final?.data, 'the mirror has the same content')
  const trees = (same.final?.data['trees'] ?? []) as readonly unknown[]
  t.is(trees.length, 1)
  const [core = ''] = readdirSync(join(mirror, 'cores'))
  appendFileSync(join(mirror, 'cores', core), 'x')
  t.is((await runNodeCli(['verify', mirror])).exit, 0, 'trailing bytes are ignored')
  const path = join(mirror, 'cores', core)
  const corrupt = Buffer.from(readFileSync(path))
  corrupt[corrupt.length - 2]! ^= 1
  writeFileSync(path, corrupt)
  t.is((await runNodeCli(['verify', mirror, '--json'])).final?.code, 'HASH_MISMATCH')
  writeFileSync(path, '')
  t.is((await runNodeCli(['verify', mirror, '--json'])).final?.code, 'INCOMPLETE')
  const carried = await runNodeCli(['import', mirror])
  t.ok(carried.stderr.includes('under [mirrors] in the configuration'), carried.stderr)
  const other = await OfflinePublisher.create(await t.tmp())
  const otherNetwork = await runNodeCli(['verify', file, '--network', other.joinString, '--json'])
  t.not(otherNetwork.exit, 0, 'wrong network')
  const flipped = Buffer.from(readFileSync(file))
  flipped[flipped.length - 100]! ^= 1
  writeFileSync(file, flipped)
  const broken = await runNodeCli(['verify', file, '--network', publisher.joinString, '--json'])
  t.is(broken.final?.code, 'HASH_MISMATCH')
})

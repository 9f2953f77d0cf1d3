// A publisher on a network without a DHT: its own address, and the peers that it remembers.
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import test from 'brittle'
import { Signers } from '../../../support/cli/signers.ts'
import { loopback } from '../../../support/cli/in-process-cli.ts'

const signing = ['--passphrase-fd', '3', '--yes']

test('a needed version is named only if there may be an older node', async (t) => {
  const signers = new Signers(await t.tmp())
  await signers.createSoloNetwork('a')
  signers.writeBuild('build', '1.0.0')
  const path = signers.file('build/ota.json')
  writeFileSync(path, readFileSync(path, 'utf8').replace('{', '{"release":{"run":["true"]},'))
  const output = async (...flags: readonly string[]): Promise<string> => {
    const { stdout, stderr } = await signers.run('a', 'release', 'build', '--dry-run', ...flags)
    return stdout + stderr
  }
  t.ok((await output('--alone')).includes('release needs Upswell 0.5.0'))
  const online = await output(...loopback)
  t.ok(online.includes('plan ') && !online.includes('0.5.0'), online)
})

test('a home keeps its address, and others remember it', { timeout: 240_000 }, async (t) => {
  const signers = new Signers(await t.tmp())
  const join = await signers.createSoloNetwork('a')
  signers.writeBuild('build', '1.0.0')
  const first = await signers.run(
    'a',
    'release',
    'build',
    ...signing,
    ...loopback,
    '--timeout',
    '1s'
  )
  t.ok(first.stderr.includes('this machine has the only copy'), first.stderr)
  const [, printed = ''] = /seeding at (\S+);/.exec(first.stdout) ?? []
  cpSync(signers.file('home-a'), signers.file('home-copy'), { recursive: true })
  const seed = await signers.start('a', 'seed', 'seed', ...loopback)
  t.teardown(seed.stop)
  t.is(seed.line.data['address'], printed)

  const peersOf = async (home: string, ...flags: readonly string[]): Promise<unknown> =>
    (await signers.must(home, 'nodes', '--host', '127.0.0.1', ...flags))['peers']
  t.is(
    await peersOf('copy', '--peers', printed, '--bootstrap', 'none'),
    1,
    'a copy has another key'
  )
  await signers.must('b', 'join', join, '--peers', printed, ...loopback)
  t.is(await peersOf('b'), 1, 'join saves its peers')
  await signers.must('c', 'join', join, ...loopback)
  await peersOf('c', '--peers', printed)
  t.is(await peersOf('c'), 1, 'a peer that answered is dialled again')
  const alone = await signers.run('c', 'nodes', ...loopback, '--timeout', '1s')
  t.ok(alone.stderr.includes('no peer answered'), 'but not if flags say where to connect')
})

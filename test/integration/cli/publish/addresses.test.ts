// A publisher on a network without a DHT: its own address, and the peers that it remembers.
import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import test from 'brittle'
import { subscribe } from '../../../../lib/library/subscribe/subscribe.ts'
import { Signers } from '../../../support/cli/signers.ts'
import { loopback } from '../../../support/cli/in-process-cli.ts'
import { reservePort } from '../../../support/ports.ts'

const signing = ['--passphrase-fd', '3', '--yes']

test('a needed version is named only if there may be an older node', async (t) => {
  const signers = new Signers(await t.tmp())
  await signers.createSoloNetwork('a')
  signers.writeBuild('build', '1.0.0')
  const path = signers.file('build/ota.json')
  writeFileSync(path, readFileSync(path, 'utf8').replace('{', '{"requires":{"daemon":"0.35.0"},'))
  const output = async (...flags: readonly string[]): Promise<string> => {
    const { stdout, stderr } = await signers.run('a', 'release', 'build', '--dry-run', ...flags)
    return stdout + stderr
  }
  t.ok((await output('--alone')).includes('Upswell 0.35.0 or newer'))
  const online = await output(...loopback)
  t.ok(online.includes('plan ') && !online.includes('0.35.0'), online)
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

test('the library downloads from "seed --tcp"', { timeout: 240_000 }, async (t) => {
  const signers = new Signers(await t.tmp())
  const network = await signers.createSoloNetwork('a')
  signers.writeBuild('build', '1.0.0')
  await signers.must('a', 'release', 'build', '--alone', ...signing)
  const port = await reservePort()
  const seed = await signers.start('a', 'seed', 'seed', '--tcp', `${port}`, ...loopback)
  t.teardown(seed.stop)
  const address = String(seed.line.data['tcp'])
  t.ok(address.startsWith(`tcp://127.0.0.1:${port}#`), address)
  // The library would use a proxy that this machine has set.
  const { env } = process
  process.env = { ...env, no_proxy: '*' }
  t.teardown(() => void (process.env = env))
  const folder = signers.file('follower')
  const subscription = subscribe({
    network,
    folder,
    host: '127.0.0.1',
    bootstrap: [],
    peers: [address]
  })
  t.teardown(() => subscription.close(), { order: -1 })
  while (subscription.releases().length === 0) await subscription.once('release')
  await subscription.fetch(subscription.releases()[0]!.id, signers.file('app'))
  t.alike(readdirSync(signers.file('app')), readdirSync(signers.file('build')))
})

// One publisher seeds on loopback without a DHT; another connects by address and counts copies.
import test from 'brittle'
import { readdirSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Signers } from '../../../support/cli/signers.ts'
import { loopback, errorOf, hintOf } from '../../../support/cli/in-process-cli.ts'

test('a seeded release reaches a peer and counts as a copy', { timeout: 400_000 }, async (t) => {
  const signers = new Signers(await t.tmp())
  const join = await signers.createSoloNetwork('a')
  signers.writeBuild('build', '1.0.0')
  const release = await signers.propose('r1.req')
  await signers.sign('a', 'r1.req', 'r1.sig')
  await signers.must('a', 'commit', 'r1.req', 'r1.sig', '--alone')

  const mirror = signers.file('mirror')
  const seed = await signers.start(
    'a',
    'seed',
    'seed',
    '--mirror',
    mirror,
    '--upload',
    '5MB',
    ...loopback
  )
  const countFiles = (name: string): number => readdirSync(`${mirror}/${name}`).length
  t.alike([countFiles('statements'), countFiles('evidence')], [2, 0])
  t.is(seed.line.data['cores'], 1)
  const peers = ['--peers', String(seed.line.data['address']), ...loopback]

  t.is(
    (await signers.run('a', 'seed', '--upload', '10', ...loopback)).exit,
    2,
    'the rate is too low'
  )
  const busy = await signers.run('a', 'seed', ...loopback)
  t.is(busy.exit, 30, 'the store is locked')
  t.ok(hintOf(busy).includes('"ota-publish seed": stop it'))
  const brake = ['brake', release, '--reason', 'look', '--passphrase-fd', '3']
  await signers.must('a', ...brake, ...peers)
  // The brake must also reach the mirror.
  while (countFiles('evidence') === 0) await sleep(50)
  const joined = await signers.must('b', 'join', join, ...peers, '--timeout', '30s')
  t.is(joined['trust'], 1)
  const once = await signers.run('b', 'rollout', 'status', ...peers, '--timeout', '5s')
  t.is(once.exit, 0)
  t.ok(/^rollout +1\.0\.0 is published/m.test(once.stdout), once.stdout)

  const again = ['commit', 'r1.req', 'r1.sig', '-y', ...peers]
  const absent = await signers.run('b', ...again, '--json')
  t.is(absent.exit, 15)
  t.is(absent.lines.at(-1)?.code, 'INCOMPLETE')
  t.ok(errorOf(absent).endsWith('is not on this machine'))
  await signers.must('b', 'pack', 'build', '-o', 'b.pack')
  const committed = await signers.must('b', ...again, '--seeds', '1', '--timeout', '30s')
  t.is(committed['copies'], 1)
  // It waits for the whole timeout, within which the one copy must be counted.
  const short = await signers.run('b', ...again, '--timeout', '10s', '--json')
  t.is(short.exit, 75)
  t.is(short.lines.at(-1)?.code, 'NOT_SEEDED')
  t.is(
    errorOf(short),
    `release ${release.slice(0, 8)} is committed, but has 1 of 2 full copies elsewhere`
  )
  t.is(await seed.stop(), 143)
})

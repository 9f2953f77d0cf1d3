// `release`, `promote` and `rollback` without nodes.
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import test from 'brittle'
import { createPublisher } from '../../../../lib/publisher/api/index.ts'
import { openContext } from '../../../../lib/publisher/open-context.ts'
import { treesKey } from '../../../../lib/core/records/authority/release.ts'
import { requireAuthority } from '../../../../lib/publisher/trust-store.ts'
import { admittedReleases } from '../../../../lib/core/trust/state/release-order.ts'
import {
  InProcessCli,
  InProcessSigners,
  useFastKeyDerivation,
  loopback
} from '../../../support/cli/in-process-cli.ts'
import { reservePort } from '../../../support/ports.ts'

useFastKeyDerivation()

const slow = { timeout: 180_000 }
const release = ['release', 'file:build', '--alone', '--no-patches', '-y']

/** The trees of a channel's releases, oldest first. */
async function trees(signers: InProcessSigners, channel = 'stable'): Promise<readonly string[]> {
  const { trustState } = await requireAuthority(openContext(signers.person('a').home, {}))
  return admittedReleases(trustState, channel)
    .map(({ body }) => treesKey(body.artifacts))
    .toReversed()
}

test('release refuses bad input, and a repeat publishes only once', slow, async (t) => {
  const signers = await InProcessSigners.solo(t)
  const { home } = signers.person('a')
  for (const flags of [['--wait'], ['--plan', 'quick'], ['--channel', '../x'], ['--key', 'b']]) {
    t.is((await signers.run('a', ...release, ...flags)).exit, 2, flags.join(' '))
  }
  writeFileSync(signers.file('build/.env'), 'TOKEN=1\n')
  const refused = await signers.run('a', ...release, '--allow-secret', '.en')
  t.is(refused.exit, 15)
  t.ok(refused.stderr.includes('.env (environment file)'))
  const allowed = signers.expandPaths(...release, '--allow-secret', '.env')
  t.is((await signers.run('a', ...allowed, '--dry-run')).exit, 0)
  t.is((await new InProcessCli(home, 'wrong').run(...allowed)).exit, 30)
  t.alike(await trees(signers), [])
  const { stderr } = await signers.run('a', ...allowed)
  t.ok(stderr.includes('continuing release'))
  t.is(stderr.match(/passphrase for/g)?.length, 1)
  const repeated = await signers.must('a', ...allowed)
  t.alike([repeated['seq'], repeated['published']], [1, false])
  t.is((await signers.must('a', ...allowed, '--again'))['seq'], 2)

  const otaJson = signers.file('build/ota.json')
  rmSync(otaJson)
  t.ok((await signers.run('a', ...allowed)).stdout.includes('"start": ["node", "main.js"]'))
  t.absent(existsSync(otaJson), '--yes does not accept a guess')
  await new InProcessCli(home, 'y').run(...allowed.filter((arg) => arg !== '-y'))
  const renamed = await signers.must('a', ...allowed, '--force')
  t.is(renamed['seq'], 3, 'the accepted suggestion is valid')
})

test('release waits for a second signer and continues the same draft', slow, async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a', 'b'])
  signers.writeBuild('build', '1.0.0')
  const command = [...release, '-o', 'file:build/r.req']
  t.is((await signers.run('a', ...command)).exit, 10)
  const request = readFileSync(signers.file('build/r.req'), 'utf8')
  const repeated = await signers.run('a', ...command)
  t.absent(repeated.stderr.includes('passphrase'))
  t.is(readFileSync(signers.file('build/r.req'), 'utf8'), request)
  const answers = await signers.sign('build/r', 'b')
  signers.writeBuild('build', '1.0.1')
  t.is((await signers.run('a', ...command, ...answers)).exit, 15, 'the folder has changed')
  signers.writeBuild('build', '1.0.0')
  t.is((await signers.must('a', ...command))['published'], true, 'it finds the signature')
  t.is((await signers.must('a', ...command, ...answers))['published'], false)
  const promote = ['promote', 'stable', '--to', 'lts', '--alone', '-y', '-o', 'file:p.req']
  t.is((await signers.run('a', ...promote)).exit, 10, 'promotion needs the quorum too')
  t.alike(await trees(signers, 'lts'), [])
})

test('promote and rollback publish the same files, without their folder', slow, async (t) => {
  const signers = await InProcessSigners.solo(t)
  const exitOf = async (...args: readonly string[]) =>
    (await signers.run('a', ...args, '--alone', '-y')).exit
  await signers.must('a', ...release)
  t.is(await exitOf('rollback'), 4)
  signers.writeBuild('build', '2.0.0')
  await signers.must('a', ...release, '--channel', 'staging')
  rmSync(signers.file('build'), { recursive: true })
  t.is(await exitOf('promote', '2.0.0'), 0)
  t.is(await exitOf('promote', '2.0.0'), 0)
  t.is(await exitOf('rollback', '2.0.0'), 2, 'the argument is the target')
  t.is(await exitOf('rollback'), 0)
  t.is(await exitOf('rollback'), 0)
  const [first] = await trees(signers)
  t.alike(await trees(signers), [first, ...(await trees(signers, 'staging')), first])
  t.is(await exitOf('rollback', '--to', '2.0.0'), 17, 'it was rolled back')
  signers.writeBuild('build', '3.0.0', { state: { class: 'external', schema: 1 } })
  await signers.must('a', ...release)
  signers.writeBuild('build', '4.0.0', { state: { class: 'external', schema: 2, from: [1] } })
  await signers.must('a', ...release)
  const refused = await signers.run('a', 'rollback', '--alone', '-y')
  t.is(refused.exit, 14, 'the state has been migrated')
  t.ok(refused.stderr.includes('unknown whether the fleet has halted'))

  const api = createPublisher({ home: signers.person('a').home, network: false })
  signers.writeBuild('build', '5.0.0', { state: { class: 'external', schema: 3, from: [2] } })
  const pack = await api.pack(signers.file('build'), { patchFrom: false })
  await t.exception(api.propose(pack, { channel: '../x' }), /not a valid channel/)
  writeFileSync(signers.file('api.req'), (await api.propose(pack)).text)
  const { stdout } = await signers.run('a', 'review', 'file:api.req')
  t.ok(stdout.includes('kind stateful'), 'the API infers the kind as release does')
  writeFileSync(signers.file('api.req'), (await api.propose(pack, { now: true })).text)
  const hotfix = await signers.run('a', 'review', 'file:api.req')
  t.alike([/hotfix/.test(stdout), /hotfix/.test(hotfix.stdout)], [false, true], hotfix.stdout)
})

test("the API takes the flag's `none`, and repeats no progress", slow, async (t) => {
  const signers = await InProcessSigners.solo(t)
  const { home, passphrase } = signers.person('a')
  const texts: string[] = []
  const api = createPublisher({
    home,
    network: { bootstrap: 'none' as never, host: '127.0.0.1' },
    onEvent: ({ tag, text }) => void (tag === 'progress' && texts.push(text))
  })
  const request = await api.propose(await api.pack(signers.file('build')), { nodes: 1 })
  const signature = await api.sign(request, { passphrase })
  await t.exception(api.commit(request, [signature], { seeds: 1, timeoutMs: 1_000 }))
  t.ok(texts.length > 1)
  t.alike(texts, [...new Set(texts)])
})

test('a home publishes while a view and a seeder share its port', slow, async (t) => {
  const signers = await InProcessSigners.solo(t, '--port', String(await reservePort()))
  const cli = signers.person('a')
  const publisher = createPublisher({ home: cli.home })
  const offline = createPublisher({ home: cli.home, network: false })
  const request = await offline.propose(await offline.pack(signers.file('build')))
  await t.exception(offline.commit(request, []), /0 of 1 signatures/)
  await t.exception(offline.sign(request, { passphrase: 'wrong' }), /wrong passphrase/)
  const signature = await offline.sign(request, { passphrase: cli.passphrase })
  await t.exception(offline.commit(signature, [request]), /need a request file/)
  t.is((await offline.commit(request, [signature])).id, request.id)

  t.teardown(await cli.start('freshness', 'watch', '--timeout', '1s'), { order: -1 })
  await t.exception(publisher.seed({ uploadBytesPerSecond: 1 }), /at least/)
  const seeder = await publisher.seed()
  t.is(seeder.trees, 1)
  t.teardown(() => seeder.close(), { order: -1 })
  await t.exception(publisher.seed(), /already seeding/)
  signers.writeBuild('build', '2.0.0')
  const waited = await signers.run(
    'a',
    'release',
    'file:build',
    '-y',
    '--nodes',
    '1',
    '--wait',
    '--timeout',
    '1s'
  )
  t.is(waited.exit, 75, 'without nodes there is no result')

  const peers = ['--peers', seeder.address, ...loopback]
  await signers.must('b', 'join', String((await cli.must('join'))['join']), ...peers)
  const copy = await signers.run(
    'b',
    'promote',
    '2.0.0',
    '--to',
    'lts',
    '--nodes',
    '1',
    '-o',
    'file:p.req',
    ...peers
  )
  t.is(copy.exit, 10, `another home downloads the new release from the seeder: ${copy.stderr}`)
  await signers.must('b', 'keys', 'import', 'file:home-a/keys/me.key')
  const other = new InProcessCli(signers.person('b').home, cli.passphrase)
  t.is((await other.must('release', signers.file('p.req'), '--seeds', '1', ...peers))['copies'], 1)
})

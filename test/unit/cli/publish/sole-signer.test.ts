// What someone who gives no flags about signers gets: the defaults, the files left and the reviews.
import { existsSync, readdirSync, writeFileSync } from 'node:fs'
import test, { type TestContext } from 'brittle'
import { olderNodesCheck } from '../../../../lib/publisher/fleet/node-versions.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import {
  InProcessSigners,
  errorOf,
  loopback,
  runInProcess,
  useFastKeyDerivation
} from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

/** Runs `init` in a new current folder, which also has an app in the short form. */
async function init(t: TestContext, ...flags: readonly string[]): Promise<InProcessSigners> {
  const signers = new InProcessSigners(await t.tmp())
  const before = process.cwd()
  process.chdir(signers.folder)
  t.teardown(() => process.chdir(before), { order: -1 })
  await signers.must('a', 'init', '--name', 'shop', ...loopback, ...flags)
  signers.writeBuild('build', '1.0.0')
  const ota = { name: 'shop', version: '1.0.0', start: ['node', 'main.js'], health: '/' }
  writeFileSync('build/ota.json', JSON.stringify(ota))
  writeFileSync('values', 'TOKEN=secret\n')
  return signers
}

for (const [flags, expected] of [
  [[], 'private enrolled invite'],
  [['--slots', '3'], 'private enrolled invite'],
  [['--open'], 'public open none'],
  [['--solo'], 'public enrolled none']
] as const) {
  test(`init ${flags.join(' ')} makes a network: ${expected}`, async (t) => {
    const signers = await init(t, ...flags)
    const trust = await signers.must('a', 'trust', 'show', '--alone')
    const invite = existsSync('shop.invite') ? 'invite' : 'none'
    t.is(
      `${trust['private'] ? 'private' : 'public'} ${String(trust['membership'])} ${invite}`,
      expected
    )
  })
}

test('a sole signer is left no request files, and reads only what applies', async (t) => {
  const signers = await init(t)
  await signers.newKeys('ci')
  writeFileSync('build/extra', 'only in 1.0.0')
  const files = readdirSync('.')
  const commands = [
    'env import values',
    'release build',
    'widen 1.0.0',
    'pause 1.0.0',
    'resume 1.0.0',
    'abort 1.0.0',
    'release build --label 2.0.0 --exclude extra',
    'rollback --to 1.0.0 --force',
    'env unset TOKEN',
    'era announce mesh-2',
    'retire stable',
    'trust propose --add release=ci.card --allow-split',
    'revoke shop.invite:3'
  ]
  const constant =
    /\.req|schema 0|no migration|under trust|older than|encrypted for|tries it first|re-sign|single key/
  for (const command of commands) {
    const { exit, stdout, stderr } = await signers.run('a', ...command.split(' '), '--alone', '-y')
    t.is(exit, 0, `${command}: ${stderr}`)
    t.is(constant.exec(stdout + stderr)?.[0], undefined, command)
    t.alike(readdirSync('.'), files, command)
  }
  const { request, published } = await signers.must(
    'a',
    'trust',
    'propose',
    '--allow-split',
    '--alone'
  )
  t.alike([published, request], [true, null])
  const { home } = signers.person('a')
  const renew = ['trust', 'propose', '--allow-split', '--home', home]
  const mistyped = await runInProcess([...renew, '--alone', '-y'], { env: {}, passphrase: 'wrong' })
  t.ok(errorOf(mistyped).startsWith('wrong passphrase'))
  t.alike(readdirSync('.'), files)
  t.is((await runInProcess(renew, { env: {}, passphrase: null })).exit, 10)
  t.ok(existsSync('t4.req'), 'a script that does not sign still gets its request')
})

test('--long has the facts that a review leaves out', async (t) => {
  const signers = await init(t)
  const draft = async (command: string) =>
    await signers.must('a', ...command.split(' '), '-o', 'file:r.req')
  const review = async (...flags: string[]) =>
    (await signers.run('a', 'review', 'r.req', '--alone', ...flags)).stdout
  const check = async (...facts: readonly string[]): Promise<void> => {
    const [brief, long] = [await review(), await review('--long')]
    for (const fact of facts) t.ok(long.includes(fact) && !brief.includes(fact), fact)
  }
  await draft('env import values')
  await check('one node tries it first', 'under trust 1')
  await signers.propose('a', 'r')
  await check('external, schema 0, no migration program', 'encrypted for signers', 'older nodes')
  await signers.must('a', 'release', 'build', '--alone')
  await draft('abort 1.0.0')
  await check('under trust 1', 'resume number 0', 'epoch 1 seq 1')
  await draft('trust propose')
  await check('gossip protocol', 'feeds', 'may change keys', 're-sign from')
})

test('an unknown fleet is warned of a required version once', async (t) => {
  const signers = await InProcessSigners.solo(t)
  const isWarned = async (version: string, daemon: string): Promise<boolean> => {
    signers.writeBuild('build', version, { requires: { daemon } })
    const { stdout } = await signers.run('a', 'release', 'file:build', '--alone', '-y')
    return stdout.includes(`Upswell ${daemon} or newer`)
  }
  t.ok(await isWarned('1.0.0', '0.35.0'))
  t.absent(await isWarned('1.1.0', '0.35.0'))
  t.ok(await isWarned('1.2.0', '0.36.0'))
})

const hasOlder = (versions: readonly (string | undefined)[], sample = false) => {
  const statuses = versions.map((version, index) => ({
    key: new Uint8Array(32).fill(index),
    report: { version, running: null }
  }))
  const nodes = statuses.map(({ key }) => ({ key: toZ32(key), ageMs: 0 }))
  return olderNodesCheck({ nodes, sample } as never, statuses as never)('0.15.0')
}

test('a fleet has no older nodes only if every node is known to be new enough', (t) => {
  t.is(hasOlder(['0.15.0', '0.22.0']), false)
  t.is(hasOlder(['0.22.0', '0.14.0']), true)
  t.is(hasOlder(['0.22.0', undefined]), true)
  t.is(hasOlder(['0.22.0'], true), null)
  t.is(hasOlder([]), null)
})

const help = async (...words: string[]) =>
  (await runInProcess(words, { env: {}, passphrase: null })).stdout

test('release --help has the daily flags, and --all adds the rest', async (t) => {
  const daily = await help('release', '--help')
  t.ok(daily.includes('  --wait ') && !daily.includes('--patch-memory'))
  t.ok((await help('release', '--help', '--all')).includes('--patch-memory'))
  t.ok((await help('help', 'release', '--all')).includes('--patch-memory'))
})

/** Shared labels, reviews after a failed release, and prompts that go wrong. */
import test from 'brittle'
import { existsSync, writeFileSync } from 'node:fs'
import { PassThrough } from 'node:stream'
import { toText } from '../../../../lib/core/base/bytes.ts'
import { askConfirmation, askSecret } from '../../../../lib/cli/shared/prompt.ts'
import { isLowerVersion } from '../../../../lib/core/base/version-order.ts'
import {
  InProcessSigners,
  errorOf,
  hintOf,
  runInProcess,
  useFastKeyDerivation
} from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

async function ship(signers: InProcessSigners, version: string, ...flags: string[]) {
  signers.writeBuild('build', version)
  const { release } = await signers.must('a', 'release', 'file:build', '--alone', ...flags)
  return String(release)
}

async function review(signers: InProcessSigners, version: string, ...flags: string[]) {
  signers.writeBuild('build', version)
  return (await signers.run('a', 'release', 'file:build', '--alone', '--dry-run', ...flags)).stdout
}

test('commands take a shared label for the current release', async (t) => {
  const signers = await InProcessSigners.solo(t)
  const request = ['-o', 'file:control.req']
  const first = await ship(signers, '1.0.0', '--label', 'dev')
  const second = await ship(signers, '1.1.0', '--label', 'dev')
  for (const command of ['pause', 'abort', 'resume'])
    t.is((await signers.must('a', command, 'dev', ...request))['release'], second, command)
  const exported = await signers.must('a', 'export', 'dev', '-o', 'file:dev.bundle')
  t.alike(exported['releases'], [second])
  t.ok(
    (await review(signers, '1.2.0', '--supersedes', 'dev')).includes(
      `supersedes ${second.slice(0, 8)}`
    )
  )
  const back = await signers.run('a', 'rollback', 'dev', '--alone', '--dry-run')
  t.ok(back.stderr.includes(`to ${first.slice(0, 8)} "dev"`), 'a rollback leaves the current one')
  await signers.must('a', 'abort', 'dev', '--alone', ...request)
  const repeated = await signers.run('a', 'abort', 'dev', '--alone', '--yes', ...request)
  t.is(errorOf(repeated), `${second.slice(0, 8)} "dev" is already aborted`)
  t.ok(hintOf(repeated).endsWith(first.slice(0, 8)))
  t.is((await signers.must('a', 'pause', 'dev', ...request))['release'], first)
})

test('the review compares with the release in service, and warns of a lower version', async (t) => {
  const signers = await InProcessSigners.solo(t)
  writeFileSync(signers.file('build/kept.txt'), 'one')
  const good = await ship(signers, '1.2.0')
  t.ok(
    /^! the version goes backwards: "1\.1\.0" is older than \w+ "1\.2\.0"/m.test(
      await review(signers, '1.1.0')
    )
  )
  writeFileSync(signers.file('build/kept.txt'), 'other')
  await ship(signers, '2.0.0')
  const back = await signers.run('a', 'rollback', '--alone', '--dry-run')
  t.ok(back.stdout.includes('"1.2.0" of app') && !back.stdout.includes('backwards'), 'a rollback')
  await signers.must('a', 'abort', '2.0.0', '--alone', '-o', 'file:abort.req')
  const fix = await review(signers, '1.2.1')
  t.ok(fix.includes(`compared with ${good.slice(0, 8)} "1.2.0", which is in service`), fix)
  t.ok(fix.includes('~ kept.txt'), 'a change that only the aborted release had is shown again')
  t.absent(fix.includes('backwards'))
})

test('only labels that are versions have an order', (t) => {
  const ordered = [
    ['1.9.0', '1.10.0'],
    ['v1.2', '1.2.1'],
    ['1.2.0-rc.2', '1.2.0-rc.10'],
    ['1.2.0-beta.3', '1.2.0-rc1'],
    ['1.2.0-rc.1', '1.2.0+build5'],
    ['1.1.0-3-gabc1234', '1.2.0'],
    ['2026-09-30', '2026-10-01T12'],
    ['20260930', '20261001'],
    ['99', '100']
  ] as const
  for (const [low, high] of ordered)
    t.alike([isLowerVersion(low, high), isLowerVersion(high, low)], [true, false], low)
  const unordered = [
    ['1.2.0', '1.2.0-3-gabc1234'],
    ['1.2', '1.2.0'],
    ['1234567', '7654321'],
    ['1a2b3c4', '9f8e7d6'],
    ['7', '8.0'],
    ['', '1.0']
  ] as const
  for (const [a, b] of unordered) t.absent(isLowerVersion(a, b) || isLowerVersion(b, a), a)
})

test('a typed passphrase gets three attempts', async (t) => {
  const signers = await InProcessSigners.solo(t)
  const { home, passphrase } = signers.person('a')
  const release = ['release', signers.file('build'), '--alone', '--yes', '--home', home]
  const failed = await runInProcess(release, { env: {}, passphrase: ['a', 'b', 'c', passphrase] })
  t.ok(errorOf(failed).startsWith('wrong passphrase'))
  const retried = await runInProcess(release, { env: {}, passphrase: ['typo', passphrase] })
  t.is(retried.exit, 0, retried.stderr)
  t.is(retried.stderr.split('try again').length, 2)
})

test('a command whose terminal gives no answer only writes its request', async (t) => {
  const signers = await InProcessSigners.solo(t)
  const id = await ship(signers, '1.0.0')
  const { home, passphrase } = signers.person('a')
  const before = process.cwd()
  process.chdir(signers.folder)
  t.teardown(() => process.chdir(before))
  const pause = ['pause', '1.0.0', '--yes', '--home', home]
  const ended = await runInProcess(pause, { env: {}, passphrase: '\u0004' })
  t.is(ended.exit, 10, ended.stderr)
  t.ok(existsSync(`pause-${id.slice(0, 8)}.req`))
  const cancelled = await runInProcess(pause, { env: {}, passphrase: '\u0003' })
  t.is(errorOf(cancelled), 'the prompt was cancelled')
  const signed = await runInProcess([...pause, '--timeout', '1ms'], { env: {}, passphrase })
  t.ok(errorOf(signed).includes('is committed'), 'a person signs, although no peer takes it')
})

test('a timed prompt gives up only until the first key', async (t) => {
  const input = Object.assign(new PassThrough(), { isTTY: true })
  const err = { write: () => true }
  const options = { patienceMs: 1 }
  await t.exception(askSecret(input, err, '', options), /not answered/)
  await t.exception(askConfirmation(input, err, '', options), /not answered/)
  const typing = askSecret(input, err, '', options)
  input.emit('data', Buffer.from('sl'))
  await new Promise((resolve) => setTimeout(resolve, 5))
  input.emit('data', Buffer.from('ow\r'))
  t.is(toText(await typing), 'slow')
})

test('echo is off before a secret is asked for', async (t) => {
  const steps: string[] = []
  const setRawMode = (isOn: boolean) => steps.push(isOn ? 'echo off' : 'echo on')
  const input = Object.assign(new PassThrough(), { isTTY: true, setRawMode })
  const answer = askSecret(input, { write: (text) => steps.push(text) > 0 }, 'passphrase: ')
  input.emit('data', Buffer.from('x\r'))
  await answer
  t.alike(steps, ['echo off', 'passphrase: ', 'echo on', '\n'])
})

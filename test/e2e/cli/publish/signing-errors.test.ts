// Tests the exit code and message when `sign` or `commit` must refuse.
import test from 'brittle'
import { cpSync, writeFileSync } from 'node:fs'
import { Signers } from '../../../support/cli/signers.ts'
import { errorOf, hintOf } from '../../../support/cli/in-process-cli.ts'

test('a wrong build, a reused number, a wrong file and an unknown key are rejected', async (t) => {
  const signers = new Signers(await t.tmp())
  await signers.createNetwork()
  signers.writeBuild('build', '1.0.0')
  await signers.propose('r1.req')
  await signers.sign('b', 'r1.req', 'r1.b.sig')

  cpSync(signers.file('build'), signers.file('other'), { recursive: true })
  writeFileSync(signers.file('other/main.js'), 'process.exit(1)\n')
  const args = ['--passphrase-fd', '3', '-y', '--json']
  const build = await signers.run('c', 'sign', 'r1.req', '--build', 'other', ...args)
  t.is(build.exit, 15)
  t.is(build.lines.at(-1)?.code, 'BUILD_MISMATCH')
  t.ok(/^digest of other is \w{8}, the release has \w{8}$/.test(errorOf(build)))

  await signers.propose('r1-again.req', '--label', '1.0.1')
  const twice = await signers.run('b', 'sign', 'r1-again.req', ...args)
  t.is(twice.exit, 12, 'a number cannot be signed twice (S98)')
  t.is(twice.lines.at(-1)?.code, 'EQUIVOCATION')
  t.is(errorOf(twice), '"b" already signed another stable epoch 1 seq 1')
  const same = await signers.run('b', 'sign', 'r1.req', ...args)
  t.is(same.exit, 0, 'signing the same statement again succeeds')

  const crossed = await signers.run('a', 'commit', 'r1-again.req', 'r1.b.sig', '--json')
  t.is(crossed.lines.at(-1)?.code, 'BAD_SIGNATURE', 'an answer to another request (S7)')
  t.is(crossed.exit, 11)
  const mixed = await signers.run('a', 'commit', 'r1.req', 't1.req', '--json')
  t.is(mixed.lines.at(-1)?.code, 'WRONG_TYPE')
  const noPassphrase = await signers.run('c', 'sign', 'r1.req', '-y')
  t.is(noPassphrase.exit, 2)
  t.is(errorOf(noPassphrase), 'a passphrase is needed and there is no terminal')
  t.ok(hintOf(noPassphrase).includes('--passphrase-fd'))
  const unconfirmed = await signers.run('c', 'sign', 'r1.req', '--passphrase-fd', '3')
  t.is(unconfirmed.exit, 2)
  t.is(hintOf(unconfirmed), 'review the output, then pass --yes')

  await signers.newKey('d')
  const unknownKey = await signers.run('d', 'sign', 't1.req', ...args)
  t.is(unknownKey.lines.at(-1)?.code, 'BAD_KEY')
  t.ok(errorOf(unknownKey).startsWith('no local key may sign trust 1'))
  const otherNetwork = 'y'.repeat(51) + 'o'
  const other = await signers.run(
    'a',
    'join',
    otherNetwork,
    '--bootstrap',
    'none',
    '--host',
    '127.0.0.1'
  )
  t.is(other.exit, 2)
  t.ok(errorOf(other).includes('follows network'))
})

/** The remaining commands with `--ask`, where one of two signers keeps the key in OpenSSL. */
import test from 'brittle'
import { generateKeyPairSync } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { AskingSigners, printed } from '../../support/cli/asking-signers.ts'
import { useFastKeyDerivation } from '../../support/cli/in-process-cli.ts'
import { skipWithout } from '../../support/programs.ts'

useFastKeyDerivation()

test('a signer program signs and asks for requests', { timeout: 600_000 }, async (t) => {
  if (skipWithout(t, 'openssl')) return
  const team = await AskingSigners.create(t)
  const { privateKey, publicKey } = generateKeyPairSync('ed25519')
  writeFileSync(team.file('b.pem'), privateKey.export({ format: 'pem', type: 'pkcs8' }))
  writeFileSync(
    team.file('sign.sh'),
    'cat >"$1.$$"; openssl pkeyutl -sign -rawin -inkey "$1" -in "$1.$$"'
  )
  const external = ['--sign-with', 'sh file:sign.sh file:b.pem']
  const key = toZ32(publicKey.export({ format: 'der', type: 'spki' }).subarray(-32))
  const run = (label: string, line: string, ...more: string[]) =>
    team.must(label, ...line.split(' '), ...more)
  await team.newKeys('a')
  await run('b', `keys new --label b --public ${key} -o file:b.card`, ...external)
  await run(
    'a',
    'init --name demo --card file:a.card --card file:b.card --enroller file:a.card -o file:t.req'
  )
  await run('b', 'sign file:t.req -o file:t.b.sig', ...external)
  const { join } = await run('a', 'commit file:t.req file:t.b.sig', ...(await team.sign('t', 'a')))
  await team.connect(String(join))
  await team.join('a', 'b')

  for (const version of ['1.0.0', '2.0.0']) {
    team.writeBuild('build', version)
    const author = await team.ask('a', 'release', 'file:build', '--nodes', '100')
    const review = await team.run('b', 'review', version, ...external)
    t.ok(review.exit === 0 && review.stdout.includes(version), review.stderr)
    t.absent(author.output().includes('2 of 2'), 'a review signs nothing')
    await team.must('b', 'sign', author.id, ...external)
    await printed(author, /published \w+ "/)
    await author.stop()
  }

  const widening = await team.ask('b', 'widen', '2.0.0', '--all', ...external)
  await team.must('a', 'sign', widening.id)
  t.is(await widening.ended, 0, widening.output())

  const first = await team.ask('a', 'retire', 'stable')
  await first.stop()
  const second = await team.ask('a', 'retire', 'stable', '--again', '--reason', 'moved')
  t.not(second.id, first.id)
  t.is((await team.run('b', 'sign', first.id, '-y', ...external)).exit, 2, 'it was withdrawn')
  await team.must('b', 'sign', second.id, ...external)
  t.is(await second.ended, 0, second.output())
  t.ok((await team.run('b', 'log')).stdout.includes('retire'))
})

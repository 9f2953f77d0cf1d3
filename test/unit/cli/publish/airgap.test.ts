// Tests signing on an offline machine that has only a request file and a build.
import test from 'brittle'
import { copyFileSync, cpSync, mkdirSync, readdirSync } from 'node:fs'
import {
  InProcessSigners,
  useFastKeyDerivation,
  errorOf,
  hintOf
} from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

test('an air-gapped signer reviews, rebuilds and signs using only the request', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  const labels = ['a', 'b', 'gap']
  await signers.createNetwork(labels, '--root', '2', '--release', '2', '--draw', 'file:gap.card')
  signers.writeBuild('build', '1.0.0')
  await signers.propose('a', 'r1', '--draw', 'gap')

  // A second machine with the same key and no network state.
  mkdirSync(signers.file('usb'))
  copyFileSync(signers.file('r1.req'), signers.file('usb/r1.req'))
  cpSync(signers.file('build'), signers.file('usb/build'), { recursive: true })
  await signers.must('gap', 'keys', 'export', '--label', 'gap', '-o', 'file:usb/gap.key')
  const offline = signers.person('far')
  const imported = await offline.run('keys', 'import', signers.file('usb/gap.key'))
  t.is(imported.exit, 0)
  t.ok(imported.stderr.includes('sign with this key on one machine only'))
  Object.assign(offline, { passphrase: 'pass phrase of gap' })

  const review = await signers.run('far', 'review', 'file:usb/r1.req', '--build', 'file:usb/build')
  t.is(review.exit, 0, errorOf(review))
  t.ok(/^digest of .*usb\/build \w{8} and core key \w{8} match the release$/m.test(review.stdout))
  t.ok(review.stdout.includes('no earlier release is known here'))
  t.ok(review.stdout.includes('attestations: required number unknown without the trust'))
  t.ok(review.stdout.endsWith('trust unknown here: cannot determine the eligible signers\n'))

  const sign = [
    'sign',
    'file:usb/r1.req',
    '--build',
    'file:usb/build',
    '-y',
    '-o',
    'file:usb/r1.sig'
  ]
  const signed = await signers.run('far', ...sign)
  t.is(signed.exit, 0, errorOf(signed))
  t.ok(
    signed.stderr.includes('trust unknown here: the eligibility of this key is checked at commit')
  )
  t.absent(/signature \d of/.test(signed.stdout), 'no signature count is shown')
  const verified = await signers.run('far', 'verify', 'file:usb/r1.req', 'file:usb/r1.sig')
  t.is(verified.exit, 12)
  t.ok(verified.stdout.includes('1 valid signature, trust unknown'))
  t.is(
    hintOf(verified),
    `join its network first: ota-publish join --home ${signers.file('home-far')} JOIN`
  )
  t.alike(
    readdirSync(signers.file('home-far')).toSorted(),
    ['cache', 'keys', 'packs'],
    'no store, no network'
  )

  const answers = ['file:usb/r1.sig', ...(await signers.sign('r1', 'a'))]
  const committed = await signers.run('a', 'commit', 'file:r1.req', ...answers, '--alone', '-y')
  t.is(committed.exit, 0, errorOf(committed))

  // Signing a trust teaches the machine which keys count.
  copyFileSync(signers.file('t1.req'), signers.file('usb/t1.req'))
  await signers.must('far', 'sign', 'file:usb/t1.req', '-o', 'file:usb/t1.sig')
  const now = await signers.run('far', 'verify', 'file:usb/r1.req', 'file:usb/r1.sig')
  t.is(now.exit, 10)
  t.ok(/1 of 2 signatures {2}gap$/m.test(now.stdout), now.stdout)
})

test('--key is required with several keys and no trust', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'], '--open')
  signers.writeBuild('build', '1.0.0')
  await signers.propose('a', 'r1')
  const offline = signers.person('far')
  for (const label of ['x', 'y']) {
    await offline.must('keys', 'new', '--label', label, '-o', signers.file(`${label}.card`))
  }
  const unnamed = await signers.run('far', 'sign', 'file:r1.req', '-y')
  t.is(unnamed.exit, 2)
  t.is(errorOf(unnamed), 'cannot choose among 2 local keys without the trust')
  const named = await signers.run(
    'far',
    'sign',
    'file:r1.req',
    '-y',
    '--key',
    'y',
    '-o',
    'file:y.sig'
  )
  t.is(named.exit, 0, errorOf(named))
})

// A committed release must keep its quorum when a signer is replaced.
import test from 'brittle'
import { Signers } from '../../../support/cli/signers.ts'
import { errorOf, hintOf } from '../../../support/cli/in-process-cli.ts'

test('a trust that drops a signer is rejected until live releases regain a quorum', async (t) => {
  const signers = new Signers(await t.tmp())
  await signers.createNetwork()
  signers.writeBuild('build', '1.0.0')
  const release = await signers.propose('r1.req')
  const short = release.slice(0, 8)
  await Promise.all(
    ['a', 'b'].map(async (label) => await signers.sign(label, 'r1.req', `r1.${label}.sig`))
  )
  await signers.must('a', 'commit', 'r1.req', 'r1.a.sig', 'r1.b.sig', '--alone')
  await signers.newKey('d')

  const roles = ['root', 'release', 'brake']
  const changes = roles.flatMap((role) => ['--drop', `${role}=b`, '--add', `${role}=d.card`])
  const proposed = await signers.run('a', 'trust', 'propose', ...changes, '-o', 't2.req')
  t.is(proposed.exit, 0)
  t.ok(/^ {2}\+ release=d \w{8}$/m.test(proposed.stdout))
  t.ok(/^ {2}- release=b \w{8}$/m.test(proposed.stdout))
  await Promise.all(
    ['a', 'c'].map(async (label) => await signers.sign(label, 't2.req', `t2.${label}.sig`))
  )

  const t2 = ['commit', 't2.req', 't2.a.sig', 't2.c.sig', '--alone', '-y', '--json']
  const orphans = await signers.run('a', ...t2)
  t.is(orphans.exit, 10)
  t.is(orphans.lines.at(-1)?.code, 'ORPHANS_RELEASE', 'S91')
  t.is(errorOf(orphans), `trust 2 leaves ${short} (stable) without quorum`)
  t.ok(hintOf(orphans).includes(`ota-publish sign ${short}`))

  await signers.must('a', 'sign', short, '--key', 'a', '--passphrase-fd', '3', '-o', 'again.sig')
  await signers.sign('c', 'r1.req', 'r1.c.sig')
  await signers.must('a', 'commit', short, 'r1.c.sig', '--alone')
  const second = await signers.run('a', ...t2)
  t.is(second.exit, 0, errorOf(second))
  t.ok(/@2:\w{52}$/.test(String(second.lines.at(-1)?.data['join'])), 'the checkpoint advances')
  const trust = await signers.run('a', 'trust', 'show')
  t.ok(/release {2}2 of 3 {2}a \w+, c \w+, d \w+/.test(trust.stdout))
  t.ok(/issued .*, expires /.test(trust.stdout))
  const log = await signers.run('a', 'log')
  t.ok(
    /release .* admitted {2}3 signatures/.test(log.stdout),
    'the same statement, one more signature'
  )

  const bad = await signers.run('a', 'trust', 'propose', '--drop', 'release=nobody')
  t.is(errorOf(bad), 'role release has no "nobody"')
  const split = await signers.run('a', 'trust', 'propose', '--need', 'release=1', '--json')
  t.is(split.lines.at(-1)?.code, 'SPLIT_QUORUM')
})

// Tests replacing some or all signers while a release is live.
import test from 'brittle'
import {
  InProcessSigners,
  useFastKeyDerivation,
  errorOf,
  hintOf
} from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

async function setUpRelease(signers: InProcessSigners): Promise<string> {
  await signers.createNetwork(['a', 'b', 'c'], '--root', '2', '--release', '2')
  signers.writeBuild('build', '1.0.0')
  const release = await signers.propose('a', 'r1')
  const answers = await signers.sign('r1', 'a', 'b')
  await signers.must('a', 'commit', 'file:r1.req', ...answers, '--alone')
  return release
}

test('a whole quorum is replaced without invalidating the live release (S91)', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  const release = await setUpRelease(signers)
  const short = release.slice(0, 8)
  await signers.newKeys('d', 'e', 'f')
  const roles = ['root', 'release', 'brake']
  const pairs = [
    ['a', 'd'],
    ['b', 'e'],
    ['c', 'f']
  ]
  const changes = pairs.flatMap(([old, now]) =>
    roles.flatMap((role) => ['--drop', `${role}=${old}`, '--add', `${role}=file:${now}.card`])
  )
  const propose = [
    'trust',
    'propose',
    ...changes,
    '--drop',
    'enrol=a',
    '--add',
    'enrol=file:d.card'
  ]
  await signers.must('a', ...propose, '-o', 'file:t2.req')
  const one = await signers.run('a', 'sign', 'file:t2.req', '-y', '-o', 'file:first.sig')
  t.ok(one.stdout.includes('signature 1 of 2'), "the count is that of the signer's own quorum")
  const t2 = await signers.sign('t2', 'a', 'b', 'd', 'e')
  const commit = ['trust', 'commit', 'file:t2.req', ...t2, '--alone', '-y', '--json']

  const orphans = await signers.run('a', ...commit)
  t.is(orphans.exit, 10)
  t.is(orphans.lines.at(-1)?.code, 'ORPHANS_RELEASE')
  t.is(errorOf(orphans), `trust 2 leaves ${short} (stable) without quorum`)
  t.is(
    hintOf(orphans),
    `have 2 of d, e, f run: ota-publish sign ${short}.req; add their answers to this commit, ` +
      `or abandon the release with --drop ${short}`
  )
  t.is(orphans.lines.at(-1)?.data['ids'], release)

  // d has not joined, so the commit has written the request that its hint names.
  const byId = await signers.run('d', 'sign', short)
  t.ok(hintOf(byId).endsWith(`ota-publish show ${short} -o ${short}.req`))
  const unjoined = await signers.run('d', 'sign', `file:${short}.req`, '-y', '-o', 'file:r1.d.sig')
  t.is(unjoined.exit, 0, errorOf(unjoined))
  t.ok(unjoined.stderr.includes('trust unknown here'))
  const partial = await signers.run('a', ...commit.slice(0, 3), 'file:r1.d.sig', ...commit.slice(3))
  t.is(partial.exit, 10)
  t.ok(
    hintOf(partial).startsWith(`have e or f run: ota-publish sign ${short}`),
    'one more is needed'
  )

  await signers.must('e', 'sign', 'file:r1.req', '-o', 'file:r1.e.sig')
  const extra = ['file:r1.d.sig', 'file:r1.e.sig']
  const dry = await signers.run('a', ...commit, ...extra, '--dry-run')
  t.is(dry.exit, 0, 'nothing is written')
  const swapped = await signers.run('a', ...commit, ...extra)
  t.is(swapped.exit, 0, errorOf(swapped))
  t.is(swapped.lines.at(-1)?.data['feeds'], 1)
  const log = await signers.run('a', 'log')
  t.ok(/release .* admitted {2}4 signatures/.test(log.stdout), log.stdout)
  const again = await signers.run('a', ...commit, ...extra)
  t.is(again.exit, 0, 'the commit can be repeated, as after a crash')
})

test('a key without a role can sign only releases, with a warning', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  const release = await setUpRelease(signers)
  await signers.newKeys('d')
  // d joins the network but has no role in it.
  const { join } = await signers.must('a', 'join')
  await signers.must('d', 'join', String(join), '--bootstrap', 'none', '--host', '127.0.0.1')
  await signers.must('a', 'keys', 'new', '--label', 'late', '-o', 'file:late.card')
  const late = ['sign', release.slice(0, 8), '--key', 'late', '-y', '-o', 'file:r1.late.sig']
  const signed = await signers.run('a', ...late, '--json')
  t.is(signed.exit, 0, errorOf(signed))
  t.is(signed.lines.find(({ tag }) => tag === 'sign')?.data['counts'], false)
  t.ok(
    signed.stderr.includes('"late" is not eligible under trust 1: it counts once a trust lists it')
  )
  const unnamed = await signers.must('a', 'sign', release.slice(0, 8), '-o', 'file:r1.a2.sig')
  t.alike(unnamed['files'], [signers.file('r1.a2.sig')], 'keys with a role are preferred')

  const early = await signers.run(
    'a',
    'commit',
    release.slice(0, 8),
    'file:r1.late.sig',
    '--alone',
    '-y'
  )
  t.is(early.exit, 0)
  t.ok(early.stderr.includes('1 signature from ineligible keys ignored'))
  t.ok(early.stderr.includes('pass the answer to its commit'))

  const trust = await signers.run('a', 'sign', 'file:t1.req', '--key', 'late', '-y', '--json')
  t.is(trust.lines.at(-1)?.code, 'BAD_KEY', 'it cannot sign a trust')
  await signers.must('a', 'pause', release.slice(0, 8), '-o', 'file:pause.req')
  const pause = await signers.run('a', 'sign', 'file:pause.req', '--key', 'late', '-y', '--json')
  t.is(pause.lines.at(-1)?.code, 'BAD_KEY')
})

test('trust rotate and trust revoke apply to every role of a signer', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await setUpRelease(signers)
  await signers.newKeys('d')
  const rotate = ['trust', 'rotate', '--drop', 'a', '--add', 'file:d.card', '-o', 'file:t2.req']
  const rotated = await signers.run('a', ...rotate)
  t.is(rotated.exit, 0, errorOf(rotated))
  for (const role of ['root', 'release', 'brake', 'enrol']) {
    t.ok(new RegExp(`^ {2}\\+ ${role}=d \\w{8}$`, 'm').test(rotated.stdout), `d joins ${role}`)
    t.ok(new RegExp(`^ {2}- ${role}=a \\w{8}$`, 'm').test(rotated.stdout), `a leaves ${role}`)
  }
  t.ok(/^ {2}\+ feed \w{8}$/m.test(rotated.stdout), "d's feed is added")
  const t2 = await signers.sign('t2', 'a', 'b', 'd')
  const live = await signers.run('d', 'sign', 'file:r1.req', '-y', '-o', 'file:r1.d.sig')
  t.is(live.exit, 0)
  const done = await signers.run(
    'a',
    'trust',
    'commit',
    'file:t2.req',
    ...t2,
    'file:r1.d.sig',
    '--alone',
    '-y'
  )
  t.is(done.exit, 0, errorOf(done))
  t.ok(done.stderr.includes('added new signatures to 1 release'))

  const unknown = await signers.run('a', 'trust', 'revoke', 'a')
  t.is(errorOf(unknown), 'trust 2 lists no "a"')
  t.is(hintOf(unknown), 'it lists b, c, d')
  const revoked = await signers.run('a', 'trust', 'revoke', 'c', '-o', 'file:t3.req')
  t.is(revoked.exit, 0, errorOf(revoked))
  t.ok(/^ {2}~ release needs 2 of 2, was 2 of 3$/m.test(revoked.stdout), revoked.stdout)
  t.ok(revoked.stderr.includes('role release needs all 2 keys'))
  const tooFew = await signers.run('a', 'trust', 'revoke', 'b', 'c')
  t.is(errorOf(tooFew), 'role root needs 2 of 1 keys')
  t.is(hintOf(tooFew), 'use --need root=K with K from 1 to 1')
  const back = ['--add', 'brake=file:a.card', '-o', 'file:back.req']
  const readded = await signers.run('a', 'trust', 'propose', ...back)
  t.is(readded.exit, 0, 'a former signer can be added again')
  await signers.must('other', 'keys', 'new', '--label', 'b', '-o', 'file:b2.card')
  const duplicate = await signers.run('a', 'trust', 'propose', '--add', 'release=file:b2.card')
  t.is(errorOf(duplicate), 'two keys have the label "b"')
})

test('drafts skip numbers already signed, and a higher number can be requested', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a', 'b'], '--release', '2', '--root', '2')
  signers.writeBuild('build', '1.0.0')
  const seqOf = async (label: string, ...extra: string[]): Promise<unknown> => {
    await signers.must(label, 'pack', 'file:build', '-o', 'file:x.pack')
    const kind = ['--channel', 'stable', '--kind', 'code', '-o', 'file:x.req']
    return (await signers.must(label, 'propose', 'file:x.pack', ...kind, ...extra))['seq']
  }
  t.is(await seqOf('a'), 1)
  t.is(await seqOf('a'), 1, 'an unsigned number is reused')
  await signers.sign('x', 'a')
  t.is(await seqOf('a'), 2, 'a could not sign 1 again (S98)')
  t.is(await seqOf('a', '--seq', '7'), 7)
  const [answer = ''] = await signers.sign('x', 'a')
  await signers.must(
    'a',
    'commit',
    'file:x.req',
    answer,
    ...(await signers.sign('x', 'b')),
    '--alone'
  )
  const low = ['--channel', 'stable', '--kind', 'code', '--seq', '7']
  const refused = await signers.run('a', 'propose', 'file:x.pack', ...low)
  t.is(errorOf(refused), '--seq 7: stable already has a release with seq 7')
  t.is(hintOf(refused), 'use 8, or omit --seq')

  await signers.must('a', 'trust', 'propose', '--expires', '30d', '-o', 'file:t2.req')
  await signers.sign('t2', 'a')
  const third = await signers.must('a', 'trust', 'propose', '--expires', '20d', '-o', 'file:t3.req')
  t.is(third['version'], 3, 'a corrected draft takes the next version')
  const first = await signers.run('a', 'trust', 'propose', '--number', '1')
  t.is(errorOf(first), '--number 1: trust 1 is already in force')
})

// Tests pause, resume and abort with a single signer who has every role.
import test from 'brittle'
import { Signers } from '../../../support/cli/signers.ts'

test('a quorum pauses, resumes and aborts a release', async (t) => {
  const signers = new Signers(await t.tmp())
  await signers.createSoloNetwork('a')
  signers.writeBuild('build', '1.0.0')
  const release = await signers.propose('r1.req')
  await signers.sign('a', 'r1.req', 'r1.sig')
  await signers.must('a', 'commit', 'r1.req', 'r1.sig', '--alone')

  const short = release.slice(0, 8)
  const { control } = await signers.must('a', 'pause', short, '--reason', 'looking', '-o', 'p.req')
  await signers.sign('a', 'p.req', 'p.sig')
  await signers.must('a', 'commit', 'p.req', 'p.sig', '--alone')
  t.ok((await signers.run('a', 'log')).stdout.includes('  paused  '))
  const resumed = await signers.must('a', 'resume', short, '-o', 'resume.req')
  t.alike(resumed['lifts'], [control], '-y lifts every active restriction')
  const { exit, stderr } = await signers.run('a', 'resume', short, '-o', 'resume.req')
  t.is(exit, 2)
  t.ok(stderr.includes('in force: '))
  await signers.must(
    'a',
    'abort',
    short,
    '--floor',
    'self',
    '--reason',
    'loses data',
    '-o',
    'abort.req'
  )
  await signers.sign('a', 'abort.req', 'abort.sig')
  await signers.must('a', 'commit', 'abort.req', 'abort.sig', '--alone')
  t.ok((await signers.run('a', 'log')).stdout.includes('  aborted  '))
})

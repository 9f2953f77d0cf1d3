// Tests pause, resume and abort with a single signer who has every role.
import test from 'brittle'
import { EXIT } from '../../../../lib/core/base/error-codes.ts'
import { InProcessSigners } from '../../../support/cli/in-process-cli.ts'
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

const signing = ['--passphrase-fd', '3', '--alone']

async function soloWithRelease(folder: string): Promise<Signers> {
  const signers = new Signers(folder)
  await signers.createSoloNetwork('a')
  signers.writeBuild('build', '1.0.0')
  await signers.must('a', 'release', 'build', ...signing)
  return signers
}

test('one command signs and publishes, and a script may still sign and commit', async (t) => {
  const signers = await soloWithRelease(await t.tmp())
  const log = async (): Promise<string> => (await signers.run('a', 'log')).stdout
  const drafted = await signers.run('a', 'abort', '1.0.0', '--yes')
  t.is(drafted.exit, 10)
  t.ok(/--passphrase-fd 0 <FILE.*ota-publish sign abort-.*ota-publish commit/.test(drafted.stderr))
  t.absent((await log()).includes('abort'))
  await signers.must(
    'a',
    'keys',
    'new',
    '--label',
    'next',
    '--memory',
    '64MiB',
    '--passphrase-fd',
    '3'
  )
  const rotate = ['trust', 'rotate', '--drop', 'me', '--add', 'next.card']
  const decisions = [['pause', '1.0.0'], ['resume', '1.0.0'], rotate, ['abort', '1.0.0']]
  for (const decision of decisions) {
    const before = await log()
    const { published, request } = await signers.must('a', ...decision, ...signing, '-o', 'd.req')
    const after = await log()
    t.ok(published === true && after !== before, decision.join(' '))
    const { files } = await signers.must('a', 'sign', String(request), '--passphrase-fd', '3')
    await signers.must('a', 'commit', String(request), ...(files as string[]), '--alone')
    t.is(await log(), after, 'committing it again changes nothing')
  }
  t.ok((await log()).includes('  aborted  '), 'the release kept its quorum under the new key')
})

test('a terminal is asked before anything is signed, unless -o names a request', async (t) => {
  const team = new InProcessSigners(await t.tmp())
  const cli = team.person('a')
  await cli.must('init', '--name', 'demo', '--solo', '--memory', '64MiB')
  const cwd = process.cwd()
  process.chdir(team.folder)
  t.teardown(() => process.chdir(cwd))
  const version = async (): Promise<unknown> => (await cli.must('trust', 'show'))['version']
  const declined = await cli.run('trust', 'propose')
  t.ok(declined.exit === 2 && declined.stderr.includes('nothing was published'))
  t.is((await cli.run('trust', 'propose', '-y', '-o', 't.req')).exit, 0)
  t.is(await version(), 1)
  t.is(
    (await cli.run('trust', 'propose', '-y', '--bootstrap', 'none', '--timeout', '1s')).exit,
    EXIT.NOT_SEEDED
  )
  t.is(await version(), 2)
})

test('a home with too few keys adds its signature to the request and exits 10', async (t) => {
  const signers = new Signers(await t.tmp())
  await signers.createNetwork()
  const { exit, stderr } = await signers.run('a', 'trust', 'propose', '-y', ...signing)
  t.is(exit, 10)
  t.ok(/not published yet[^]*ota-publish sign t2.req/.test(stderr), stderr)
  await signers.sign('b', 't2.req', 'b.sig')
  await signers.must('a', 'commit', 't2.req', 'b.sig', '--alone')
  t.is((await signers.must('a', 'trust', 'show'))['version'], 2)
})

test('widen --all is signed for any plan, and a widen that moves nothing says so', async (t) => {
  const signers = await soloWithRelease(await t.tmp())
  const widen = async (...args: string[]) =>
    await signers.run('a', 'widen', ...args, '-y', ...signing)
  for (const [label, nodes] of [
    ['2.0.0', '3'],
    ['3.0.0', '100']
  ] as const) {
    signers.writeBuild('build', label)
    await signers.must('a', 'release', 'build', '--nodes', nodes, ...signing)
    const plain = await widen(label)
    t.is(plain.exit, nodes === '3' ? 0 : EXIT.USAGE)
    t.ok(plain.stderr.includes('--all'), plain.stderr)
    const all = await widen(label, '--all')
    t.is(all.exit, 0)
    t.ok(`${all.stdout}${all.stderr}`.includes('every node upgrades now'))
    t.absent(/moves no node|unknown field/.test(`${all.stdout}${all.stderr}`))
    t.ok((await widen(label, '--all')).stderr.includes('moves no node: every node may already'))
  }
  t.is((await widen('3.0.0', '--all', '--to', '2')).exit, EXIT.USAGE)
  await signers.must('a', 'abort', '3.0.0', ...signing)
  t.ok((await widen('3.0.0', '--all')).stderr.includes('moves no node: the release was aborted'))
  const warning = async (...args: string[]) =>
    /this \w+ moves no node: .*/.exec(
      (await signers.run('a', ...args, '-y', ...signing)).stderr
    )?.[0]
  t.is(await warning('abort', '3.0.0'), 'this abort moves no node: the release is already aborted')
  t.is(await warning('resume', '2.0.0'), undefined)
  t.is(await warning('abort', '2.0.0'), undefined)
  signers.writeBuild('build', '4.0.0')
  await signers.must('a', 'release', 'build', '--supersedes', '2.0.0', ...signing)
  t.ok((await warning('resume', '2.0.0'))?.endsWith('a newer release has replaced it'))
})

test('a rollback takes no stages, unless asked to or its files never served', async (t) => {
  const signers = await soloWithRelease(await t.tmp())
  for (const label of ['2.0.0', '3.0.0']) {
    signers.writeBuild('build', label)
    await signers.must('a', 'release', 'build', ...signing)
  }
  const review = async (...args: string[]): Promise<string> => {
    const { stdout, stderr } = await signers.run('a', 'rollback', ...args, '--dry-run', '--alone')
    return stdout + stderr
  }
  for (const nodes of ['3', '100']) {
    const text = await review('--to', '1.0.0', '--nodes', nodes)
    t.ok(text.includes(`${nodes} nodes, one first and then half at a time`), text)
  }
  t.ok((await review('--to', '1.0.0', '--nodes', '3', '--plan', 'urgent')).includes('one first'))
  const unproven = await review('--to', '2.0.0', '--nodes', '3')
  t.ok(unproven.includes('goes in stages, because it is not known to have been in service'))
  t.ok(unproven.includes('one first'))
})

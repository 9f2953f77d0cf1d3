/** One of several signers stops a rollout while the others are away. */
import test, { type TestContext } from 'brittle'
import { AskingSigners, printed } from '../../../support/cli/asking-signers.ts'
import { runInProcess, useFastKeyDerivation } from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

/** Two of three signers, with the releases 1.0.0 and 2.0.0 in the home of `a`. */
async function twoOfThree(t: TestContext, ...flags: readonly string[]) {
  const team = await AskingSigners.create(t)
  const before = process.cwd()
  process.chdir(team.folder)
  t.teardown(() => process.chdir(before), { order: -1 })
  const join = await team.createNetwork(['a', 'b', 'c'], '--release', '2', ...flags)
  for (const version of ['1.0.0', '2.0.0']) {
    team.writeBuild('build', version)
    await team.propose('a', 'r', '--nodes', '3')
    await team.must('a', 'commit', 'r.req', ...(await team.sign('r', 'a', 'b')), '--alone')
  }
  /** What `resume` would have to lift, according to a signer's home. */
  const blockers = async (label: string, ...more: readonly string[]) => {
    const { lines } = await team.run(label, 'resume', '2.0.0', '--dry-run', '--json', '-y', ...more)
    return lines.filter(({ tag }) => tag === 'in-force').map(({ data }) => data)
  }
  return { team, join, blockers }
}

test('a typed pause brakes, asks the others, and a resume ends both', async (t) => {
  const { team, join, blockers } = await twoOfThree(t)
  await team.connect(join)
  await team.join('a', 'b')
  const kinds = async () => (await blockers('b')).map(({ what }) => what)
  const pausing = team.launch('a', 'pause', '2.0.0', '--yes')
  const id = await printed(pausing, /(?<=they run: ota-publish sign )\w+/)
  t.ok(/brake \w+ by a: .* is blocked for \d/.test(pausing.output()), pausing.output())
  t.alike(await kinds(), ['brake'], 'peers have the brake before anyone else has signed')
  const statusOf = async (label: string) => {
    const argv = ['status', '--home', team.file(`home-${label}`)]
    return (await runInProcess(argv, { env: {}, passphrase: null })).stdout
  }
  const [author, signer] = await Promise.all([statusOf('a'), statusOf('b')])
  t.ok(/^request +pause of 2.0.0 on stable, from a, has 1 of 2 signatures/m.test(signer), signer)
  t.ok(signer.includes(`ota-publish sign ${id}`), 'status names it without a passphrase')
  t.ok(author.includes('2.0.0') && !author.includes(id), 'it does not await its author')
  t.is((await team.run('b', 'why')).exit, 0, 'why needs no node')
  await team.must('b', 'sign', id)
  t.is(await pausing.ended, 0)

  const [pause] = await blockers('b')
  const resuming = await team.ask('b', 'resume', '2.0.0', '--lift', String(pause?.['id']))
  await team.must('a', 'sign', resuming.id)
  t.is(await resuming.ended, 0)
  t.alike(await kinds(), [])

  const aborting = team.launch('a', 'abort', '2.0.0', '--yes')
  await printed(aborting, /they run/)
  await aborting.stop()
  t.alike(await kinds(), ['brake'], 'the key brakes again, and that outlasts the command')
})

test('a draft brakes nothing, and an abort without its quorum exits with 10', async (t) => {
  const { team, blockers } = await twoOfThree(t)
  const abort = (...flags: string[]) => team.run('a', 'abort', '2.0.0', '--yes', ...flags)
  t.is((await abort('-o', 'x.req')).exit, 0)
  t.is((await abort('--dry-run', '--alone')).exit, 0)
  t.is((await abort('-o', 'x.req', '--alone')).exit, 10)
  const argv = ['abort', '2.0.0', '--yes', '--home', 'home-a']
  const script = await runInProcess(argv, { env: {}, passphrase: null })
  t.is(script.exit, 10)
  t.ok(script.stderr.includes('nothing has stopped the rollout'), script.stderr)
  t.alike(await blockers('a', '--alone'), [])

  t.is((await abort('--alone', '--reason', 'x'.repeat(200))).exit, 10)
  const repeated = await abort('--alone')
  t.ok(repeated.stderr.includes('a brake blocks the rollout for another'), repeated.stderr)
  t.is((await blockers('a', '--alone')).length, 1)
})

test('a brake that needs a second key does not exit with 0', async (t) => {
  const { team } = await twoOfThree(t, '--brake', '2')
  const { exit, stdout } = await team.run('a', 'brake', '2.0.0', '--reason', 'x', '--alone', '-y')
  t.is(exit, 10)
  t.ok(stdout.includes('is not blocked until 2 brake keys'), stdout)
})

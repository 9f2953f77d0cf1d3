/** What the commands say and sign when several people pass request files. */
import test from 'brittle'
import { spawn } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import {
  errorOf,
  hintOf,
  InProcessSigners,
  loopback,
  runInProcess,
  useFastKeyDerivation
} from '../../../support/cli/in-process-cli.ts'
import { distPath } from '../../../support/paths.ts'
import { skipWithout } from '../../../support/programs.ts'
import { typeAt } from '../../../support/terminal.ts'

useFastKeyDerivation()

const labels = ['a', 'b', 'c', 'd', 'e']

const widen = (...passphrase: string[]) =>
  runInProcess(['widen', '1.0.0', '--all', '--home', 'home-a'], { env: {}, passphrase })

test('with 3 of 5, hints count the signatures and name one next command', async (t) => {
  const team = new InProcessSigners(await t.tmp())
  await team.createNetwork(labels)
  team.writeBuild('build', '1.0.0')
  const drafted = await team.run('a', 'release', 'file:build', '--alone', '-y', '-o', 'file:r.req')
  t.is(drafted.exit, 10)
  t.ok(drafted.stdout.includes('send it to 2 of b, c, d, e') && hintOf(drafted).includes('--ask'))
  for (const [label, count] of [
    ['b', 2],
    ['c', 3]
  ] as const) {
    const { stdout, stderr } = await team.run(label, 'sign', 'file:r.req', '-y')
    t.ok(stdout.includes(`signature ${count} of 3`))
    t.ok(stderr.includes(`ota-publish release ${team.file('r.req')}`))
  }
  const misplaced = await team.run('a', 'commit', 'file:r.req', '--alone', '--drop-revocations')
  t.is(misplaced.exit, 2)
  t.ok(errorOf(misplaced).startsWith('--drop-revocations applies only to a trust'))
  await team.must('a', 'release', 'file:r.req', '--alone')
  t.is(
    errorOf(await team.run('a', 'pause', '1.0.0', '--ask', '--alone')),
    '--alone and --ask are mutually exclusive'
  )
  t.is(
    errorOf(await team.run('a', 'resume', '1.0.0', '--wait', '--alone')),
    '--wait and --alone are mutually exclusive'
  )

  const cwd = process.cwd()
  process.chdir(team.folder)
  t.teardown(() => process.chdir(cwd), { order: -1 })
  t.is((await team.run('b', 'sign', '--yes')).exit, 2, 'a script has lost its argument')
  const [declined, signed] = [await widen('n'), await widen('y', 'pass phrase of a')]
  t.alike([declined.exit, signed.exit], [2, 10])
  t.ok(hintOf(signed).startsWith('have 2 of b, c, d, e run'), 'the author needs no second command')
  const name = /wrote (\S+)\.req/.exec(signed.stderr)![1]!
  const committed = await team.must(
    'a',
    'commit',
    `${name}.req`,
    ...(await team.sign(name, 'd', 'e')),
    '--alone'
  )
  t.alike(committed['signers'], ['a', 'd', 'e'])
})

test("a rotation removes the lost key's feed, and does not ask that key", async (t) => {
  const team = new InProcessSigners(await t.tmp())
  await team.createNetwork(labels)
  const cards = labels.flatMap((label) => ['--card', `file:${label}.card`])
  const founded = await team.run(
    'x',
    'init',
    '--name',
    'demo',
    '--open',
    ...cards,
    '-o',
    'file:x.req'
  )
  t.ok(founded.stderr.includes('e gets no feed'))
  await team.newKeys('f')
  rmSync(team.file('b.card'))
  const feedOf = async (label: string) =>
    /feed \w+/.exec((await team.run(label, 'keys', 'list')).stdout)![0]
  const rotate = (label: string, ...flags: string[]) =>
    team.run(
      'a',
      'trust',
      'rotate',
      '--drop',
      label,
      '--add',
      'file:f.card',
      '--alone',
      '-y',
      '-o',
      'file:t.req',
      ...flags
    )
  const rotated = await rotate('b')
  t.alike(rotated.stdout.match(/[+-] feed \w+/g)?.slice(), [
    `+ ${await feedOf('f')}`,
    `- ${await feedOf('b')}`
  ])
  t.ok(hintOf(rotated).startsWith('have 2 of c, d, e run'), hintOf(rotated))
  t.ok(hintOf(await team.run('a', 'verify', 'file:t.req')).startsWith('ask 2 of c, d, e to run'))
  t.is((await rotate('e', '--json')).lines[0]?.tag, 'warning')
  const full = await rotate('e')
  t.ok(
    full.stderr.includes('f gets no feed') && !full.stdout.includes('- feed'),
    "no other signer's feed goes"
  )
})

test('a draft from before pyproject.toml gave a label is continued', async (t) => {
  const team = new InProcessSigners(await t.tmp())
  await team.createNetwork(['a', 'b'])
  team.writeBuild('build', '1.0.0', { version: undefined })
  // The file is left out, so adding it changes only the label.
  const release = [
    'release',
    'file:build',
    '--alone',
    '--exclude',
    'pyproject.toml',
    '-o',
    'file:r.req'
  ]
  t.is((await team.run('a', ...release, '-y')).exit, 10)
  await team.sign('r', 'b')
  writeFileSync(team.file('build/pyproject.toml'), '[project]\nversion = "0.1.0"\n')
  t.is((await team.must('a', ...release))['seq'], 1)
  t.is((await team.must('a', ...release, '--again', '--dry-run'))['label'], '0.1.0')
})

test('a command that another program starts at a terminal offers to sign', async (t) => {
  if (skipWithout(t, 'script')) return
  const team = new InProcessSigners(await t.tmp())
  await team.createNetwork(['a', 'b'])
  const env = { ...process.env, NODE: process.execPath, PROGRAM: distPath('bin/ota-publish.js') }
  // Without job control it shares the process group of its parent, as it does under `npx`.
  const line = `set +m; "$NODE" "$PROGRAM" era announce next --home home-a ${loopback.join(' ')}; exit $?`
  const child = spawn('script', ['-qec', line, '/dev/null'], { cwd: team.folder, env })
  const typed = typeAt(child, (last) => (/\[y\/N\]/.test(last) ? 'n' : null))
  t.is(await typed.exit, 2)
  t.ok(typed.output().includes('[y/N]'), typed.output())
})

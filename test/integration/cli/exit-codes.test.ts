/** No command exits with 0 unless it has taken effect, or was asked for a draft. */
import { readdirSync, writeFileSync } from 'node:fs'
import test, { type TestContext } from 'brittle'
import { nodeProgram } from '../../../lib/cli/node/program.ts'
import { publishProgram } from '../../../lib/cli/publish/program.ts'
import { openContext } from '../../../lib/publisher/open-context.ts'
import { requireAuthority } from '../../../lib/publisher/trust-store.ts'
import {
  InProcessSigners,
  loopback,
  runInProcess,
  useFastKeyDerivation
} from '../../support/cli/in-process-cli.ts'
import { runNodeCli } from '../../support/cli/node-cli.ts'

useFastKeyDerivation()

/** They publish a statement, or else write its request. In an order in which each is possible. */
const decisions = {
  'env set': 'TOKEN value',
  'env import': 'values',
  'env unset': 'OTHER',
  'env undo': '--force',
  widen: '2.0.0 --all',
  pause: '2.0.0',
  resume: '2.0.0',
  abort: '2.0.0',
  'era announce': 'next',
  'era date': 'next --at 30d --force --timeout 100ms',
  'era cancel': 'next',
  retire: 'stable',
  'trust propose': '--add brake=b.card',
  'trust revoke': 'b',
  'trust rotate': '--drop me --add b.card'
}

/** They need a key and have no request to fall back on. */
const signedAtOnce = {
  release: 'build --again --alone',
  promote: '2.0.0 --to beta --alone',
  rollback: '--alone',
  brake: '2.0.0 --reason test --alone',
  invite: '--slots 1 -o new.invite --alone',
  revoke: 'shop.invite:3 --alone',
  rekey: '--alone',
  'keys new': '--label new',
  'keys card': '--label me'
}

/** With the exit code of a command that has not had its effect. Their own tests check it. */
const otherPublisherCommands = {
  'writes a draft': 'init, pack, propose, sign',
  'exits with 10 without its quorum': 'commit, verify',
  'exits with 75 unless peers have its record, or it has --alone': 'attest, endorse, beacon run',
  'exits with 75 unless each node confirms, and with 4 if nothing ran': 'restart, stop-run',
  'changes only files of this machine': 'keys export, keys import, join, export',
  'runs until it is stopped': 'seed, dashboard',
  'changes nothing':
    'keys list, trust show, try, review, rehearse, status, watch, nodes, why, logs, log, show, env ls, era show, version'
}

/** The daemon has stored or done it when it answers. `rollback` then waits for the app. */
const daemonCommands = {
  check: '',
  hold: '',
  unhold: '',
  pin: 'abcdefgh',
  unpin: '',
  skip: 'abcdefgh',
  unskip: 'abcdefgh',
  apply: '',
  vote: 'abcdefgh yes',
  rollback: '',
  restart: '',
  'stop-run': 'report',
  keep: '',
  quit: '',
  gc: '--force',
  'quarantine clear': 'abcdefgh --force',
  label: 'site=a'
}

const otherNodeCommands = {
  'waits until the app serves, if the channel has one': 'setup',
  'changes only files of this machine': 'join, reset-identity, install, uninstall, import, export',
  'runs until it is stopped': 'run, daemon, seed',
  "exits with its program's code": 'exec',
  'changes nothing':
    'status, why, history, logs, versions, metrics, quarantine ls, verify, trust, doctor, config show, config check, version'
}

const words = (...texts: readonly string[]): string[] => texts.join(' ').split(' ').filter(Boolean)

test('every command is in a table', (t) => {
  for (const [{ commands }, tried, others] of [
    [publishProgram(), { ...decisions, ...signedAtOnce }, otherPublisherCommands],
    [nodeProgram('linux'), daemonCommands, otherNodeCommands]
  ] as const) {
    const listed = [...Object.keys(tried), ...Object.values(others).join(', ').split(', ')]
    t.alike(listed.toSorted(), commands.map(({ name }) => name).toSorted())
  }
})

async function soleSigner(t: TestContext) {
  const team = new InProcessSigners(await t.tmp())
  const before = process.cwd()
  process.chdir(team.folder)
  t.teardown(() => process.chdir(before), { order: -1 })
  await team.must('a', 'init', '--name', 'shop', ...loopback)
  await team.newKeys('b')
  writeFileSync('value', 'secret')
  writeFileSync('values', 'OTHER=1\n')
  for (const version of ['1.0.0', '2.0.0']) {
    team.writeBuild('build', version)
    await team.must('a', 'release', 'build', '--alone')
  }
  const { home } = team.person('a')
  return {
    team,
    /** Without a terminal or a passphrase. */
    script: (line: string) =>
      runInProcess(words(line, '--yes --timeout 100ms --home home-a'), {
        env: {},
        passphrase: null
      }),
    statements: async () => (await requireAuthority(openContext(home, {}))).trustState.held.size
  }
}

test('a decision exits with 0 only if it is published, or was to be a draft', async (t) => {
  const { team, script, statements } = await soleSigner(t)
  for (const [name, args] of Object.entries(decisions)) {
    const line = `${name} ${args}`
    const before = await statements()
    const unsigned = await script(line.replace(' --timeout 100ms', ''))
    // Variables cannot even be drafted without the key.
    t.is(unsigned.exit, name.startsWith('env') ? 2 : 10, `${line}: ${unsigned.stderr}`)
    const dryRun = await team.run('a', ...words(line, '--dry-run --alone -y'))
    t.ok(dryRun.exit === 0 && dryRun.stdout !== '', `${line} --dry-run: ${dryRun.stderr}`)
    if (!name.startsWith('env')) await team.must('a', ...words(line, '-o draft.req'))
    t.is(await statements(), before, `${name} has published nothing so far`)
    // A rotation needs the new key too.
    const isComplete = name !== 'trust rotate'
    const { exit, stderr } = await team.run('a', ...words(line, '--alone -y'))
    t.alike([exit, (await statements()) !== before], [isComplete ? 0 : 10, isComplete], stderr)
    if (name === 'abort') t.is((await script(line)).exit, 0, 'the release is aborted already')
  }
})

test('a public network refuses variables, and says where they belong', async (t) => {
  const team = new InProcessSigners(await t.tmp())
  await team.must('a', 'init', '--name', 'shop', '--solo', ...loopback)
  writeFileSync(team.file('value'), 'secret')
  const { exit, stderr } = await team.run('a', ...words('env set TOKEN file:value --alone -y'))
  t.is(exit, 2)
  t.ok(/only a private network.*"env" in ota.json.*setup --env-file FILE/s.test(stderr), stderr)
})

test('a command that cannot sign fails, and its dry run says what it would do', async (t) => {
  const { script, statements } = await soleSigner(t)
  const state = async () => [await statements(), readdirSync('.')]
  const before = await state()
  for (const [name, args] of Object.entries(signedAtOnce)) {
    t.is((await script(`${name} ${args}`)).exit, 2, name)
    const { exit, stdout, stderr } = await script(`${name} ${args} --dry-run`)
    t.ok(exit === 0 && stdout !== '', `${name} --dry-run: ${stderr}`)
  }
  t.alike(await state(), before)
})

test('a command for a daemon fails without one, and its dry run says what it would do', async (t) => {
  const home = await t.tmp()
  for (const [name, args] of Object.entries(daemonCommands)) {
    const argv = [...words(name, args), '--home', home]
    t.not((await runNodeCli(argv, {})).exit, 0, name)
    const { exit, stdout } = await runNodeCli([...argv, '--dry-run'], {})
    t.ok(exit === 0 && stdout.startsWith('would '), `${name} --dry-run`)
  }
})

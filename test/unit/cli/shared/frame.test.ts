// Tests the shared CLI framework with a sample program run in memory.
import test from 'brittle'
import { createHintCompleter } from '../../../../lib/cli/shared/command-hints.ts'
import { option, outputFlag, repeatable } from '../../../../lib/cli/shared/flag-spec.ts'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import { runProgram, type Command, type Program } from '../../../../lib/cli/shared/program.ts'
import { noop } from '../../../../lib/core/base/noop.ts'

const commands: readonly Command[] = [
  {
    name: 'keys new',
    description: 'About keys new',
    flags: { label: option('L', 'a name') },
    args: { min: 0, max: 0, what: 'no word' },
    run: async ({ flags, out }) => {
      out.result('key', { label: flags.required('label') }, `key ${flags.required('label')}`)
      return { data: { keys: 1 } }
    }
  },
  {
    name: 'pack',
    description: 'About pack',
    flags: { output: outputFlag('FILE', 'the result'), from: repeatable('ID', 'a base') },
    args: { min: 1, max: 1, what: 'DIR' },
    run: async ({ flags, args, timeoutMs }) => ({
      data: { dir: args[0] ?? null, from: [...flags.list('from')], timeoutMs }
    })
  },
  {
    name: 'run',
    description: 'About run',
    flags: {},
    args: { min: 0, max: 0, what: 'no word' },
    rest: true,
    run: async ({ rest }) => ({ data: { rest: rest === null ? null : [...rest] } })
  },
  {
    name: 'fail',
    description: 'About fail',
    flags: {},
    args: { min: 0, max: 1, what: 'a kind' },
    run: async ({ args, confirm }) => {
      if (args[0] === 'ask') await confirm('go on?')
      if (args[0] === 'bug') throw new Error('a bug')
      if (args[0] === 'end') return { code: 'NOTHING_TO_DO', message: 'nothing to do' }
      const facts = { have: 1, need: 2 }
      throw new OtaError('THRESHOLD_NOT_MET', 'have 1 of 2', { hint: 'ask b', facts })
    }
  }
]

const program: Program = {
  name: 'ota-test',
  version: '1.2.3',
  overview: 'Usage: ota-test\n',
  commands,
  aliases: { 'keys make': ['keys', 'new'] }
}

async function run(...argv: readonly string[]) {
  const stdout: string[] = []
  const stderr: string[] = []
  const keyboard = { on: noop, off: noop, resume: noop, pause: noop }
  const exit = await runProgram(program, {
    argv,
    env: {},
    stdin: keyboard,
    stdout: { write: (text: string) => stdout.push(text) },
    stderr: { write: (text: string) => stderr.push(text) },
    signal: new AbortController().signal
  })
  return { exit, stdout: stdout.join(''), stderr: stderr.join('') }
}

test('a command receives its flags and prints its result to stdout', async (t) => {
  t.alike(await run('keys', 'new', '--label', 'a'), { exit: 0, stdout: 'key a\n', stderr: '' })
  t.alike(await run('keys', 'make', '--label', 'a'), { exit: 0, stdout: 'key a\n', stderr: '' })
  t.alike(await run('-v', '--timeout', '1s', 'keys', 'new', '--label=a'), {
    exit: 0,
    stdout: 'key a\n',
    stderr: ''
  })
})

test('with --json the last line is final, also after a failure', async (t) => {
  const good = await run('keys', 'new', '--label', 'a', '--json')
  t.alike(
    good.stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as unknown),
    [
      { tag: 'key', data: { label: 'a' } },
      {
        tag: 'final',
        ok: true,
        code: null,
        exit: 0,
        message: 'done',
        hint: null,
        data: { keys: 1 }
      }
    ]
  )
  const bad = await run('fail', '--json')
  t.is(bad.exit, 10)
  t.alike(JSON.parse(bad.stdout), {
    tag: 'final',
    ok: false,
    code: 'THRESHOLD_NOT_MET',
    exit: 10,
    message: 'have 1 of 2',
    hint: 'ask b',
    data: { have: 1, need: 2 }
  })
  t.is(bad.stderr, 'ota-test: error: have 1 of 2\nota-test: hint: ask b\n')
  const misused = await run('keys', 'nwe', '--json')
  t.is(misused.exit, 2)
  t.is((JSON.parse(misused.stdout) as { code: string }).code, 'USAGE')
})

test('an unknown flag or command is rejected with a suggestion', async (t) => {
  const flag = await run('pack', 'x', '--form', 'y')
  t.is(flag.exit, 2)
  t.is(flag.stderr, 'ota-test: error: unknown flag --form\nota-test: hint: did you mean --from?\n')
  const far = await run('pack', 'x', '--utterly')
  t.is(
    far.stderr,
    'ota-test: error: unknown flag --utterly\nota-test: hint: see: ota-test help pack\n'
  )
  const command = await run('pakc', 'x')
  t.is(command.exit, 2)
  t.is(
    command.stderr,
    'ota-test: error: unknown command "pakc"\nota-test: hint: did you mean "pack"?\n'
  )
  const group = await run('keys')
  t.is(group.stderr, 'ota-test: error: keys needs one of: new | make\n')
  const verb = await run('keys', 'nwe')
  t.ok(verb.stderr.includes('did you mean "keys new"?'))
  t.ok((await run('zzzzzz')).stderr.includes('hint: see: ota-test help'))
})

test('each usage error has a specific message', async (t) => {
  const cases: readonly [readonly string[], string][] = [
    [['pack'], 'pack needs DIR'],
    [['pack', 'a', 'b'], 'pack takes only DIR, got "b"'],
    [['keys', 'new', 'x'], 'keys new takes no arguments, got "x"'],
    [['keys', 'new'], '--label is missing'],
    [['keys', 'new', '--label'], '--label needs a value'],
    [['pack', 'a', '--json=1'], '--json takes no value'],
    [['pack', 'a', '--output', 'b', '--output', 'c'], '--output is given 2 times'],
    [['pack', 'a', '--', 'b'], 'pack takes no arguments after --'],
    [['pack', 'a', '--timeout', '5'], '--timeout must be a duration, got "5"'],
    [['fail', 'ask'], 'confirmation is required but there is no terminal']
  ]
  for (const [argv, message] of cases) {
    const { exit, stderr } = await run(...argv)
    t.is(exit, 2, argv.join(' '))
    t.is(stderr.split('\n')[0], `ota-test: error: ${message}`)
  }
})

test('arguments after -- are passed through, including flags', async (t) => {
  const { stdout } = await run('run', '--json', '--', 'node', '--help', '--json')
  t.alike((JSON.parse(stdout) as { data: unknown }).data, { rest: ['node', '--help', '--json'] })
})

test('without a command, usage is printed and the exit code is 2', async (t) => {
  const stderr = 'Usage: ota-test\n\nota-test: error: no command given\n'
  t.alike(await run(), { exit: 2, stdout: '', stderr })
  t.is((await run('--quiet')).stderr, 'ota-test: error: no command given\n')
})

test('help and version print to stdout and exit with 0', async (t) => {
  const { exit, stdout, stderr } = await run('help')
  t.alike([exit, stderr], [0, ''])
  t.ok(stdout.startsWith('Usage: ota-test\n\nFlags of every command:\n  --home DIR '))
  t.ok((await run('keys', '--help')).stdout.includes('\nAbout keys new\n'))
  t.ok((await run('help', 'pack')).stdout.includes('\nAbout pack\n'))
  t.ok((await run('pack', '--help')).stdout.includes('\nAbout pack\n'))
  t.ok((await run('help', 'keys')).stdout.includes('\nAbout keys new\n'))
  t.is((await run('--version')).stdout, 'ota-test 1.2.3\n')
  t.is((await run('help', 'pakc')).exit, 2)
})

test('a command can return an error code without throwing', async (t) => {
  const { exit, stderr } = await run('fail', 'end')
  t.is(exit, 4)
  t.is(stderr, 'ota-test: error: nothing to do\n')
})

test('an internal error shows its stack only with --verbose', async (t) => {
  const quiet = await run('fail', 'bug')
  t.is(quiet.exit, 1)
  t.absent(quiet.stderr.includes('    at '))
  t.ok((await run('fail', 'bug', '--verbose')).stderr.includes('frame.test'))
})

function hintFor(text: string, ...argv: readonly string[]): string {
  const named = ['run', 'config', 'config check', 'quarantine ls'].map((name) => ({ name }))
  return createHintCompleter({ name: 'ota-node', commands: named }, { argv, env: {} })(text)
}

test('hints repeat the --home and --config flags of the command', (t) => {
  const see = 'see first: ota-node quarantine ls'
  t.is(hintFor(see, 'status'), see)
  t.is(hintFor(see, 'status', '--home', '/srv/a'), `${see} --home /srv/a`)
  t.is(hintFor(see, '--home=/srv/a b', 'status'), `${see} --home '/srv/a b'`)
  t.is(hintFor(see, 'run', '--', '--home', '/srv/a'), see, 'app arguments are ignored')
  const two = 'mend it, then: ota-node config check, then ota-node run --home DIR'
  t.is(
    hintFor(two, '--config', 'x.toml', 'status', '--home', 'h'),
    'mend it, then: ota-node config check --home h --config x.toml, ' +
      'then ota-node run --home h --config x.toml'
  )
  t.is(
    hintFor('ota-publish sign r1, ota-node running', '--home', 'h'),
    'ota-publish sign r1, ota-node running'
  )
})

// Tests `ota-publish rehearse` in process: deterministic output and usage errors.
import test from 'brittle'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runProgram } from '../../../lib/cli/shared/program.ts'
import { publishProgram } from '../../../lib/cli/publish/program.ts'
import { noop } from '../../../lib/core/base/noop.ts'

async function rehearse(...argv: readonly string[]) {
  const stdout: string[] = []
  const stderr: string[] = []
  const keyboard = { on: noop, off: noop, resume: noop, pause: noop }
  const exit = await runProgram(publishProgram(), {
    argv: ['rehearse', ...argv],
    env: {},
    stdin: keyboard,
    stdout: { write: (text: string) => stdout.push(text) },
    stderr: { write: (text: string) => stderr.push(text) },
    signal: new AbortController().signal
  })
  return { exit, stdout: stdout.join(''), stderr: stderr.join('') }
}

test('the same seed prints the same output, including the result', async (t) => {
  const argv = ['--nodes', '400', '--effect', 'crash=100x', '--base', '1%', '--seed', '5']
  const first = await rehearse(...argv)
  t.is(first.exit, 0)
  t.is((await rehearse(...argv)).stdout, first.stdout)
  const lines = first.stdout.split('\n')
  t.is(lines[0], '400 nodes  plan auto (5 stages)  base 1.0 %  effect crash=100x')
  t.ok(/^seed 5: halted in stage 1 of 5 after [\d.]+ (h|min): /.test(lines[1] ?? ''), lines[1])
  t.is(lines[2], 'after the rollback 0 of 400 nodes run the new release')
  t.ok(lines[3]?.startsWith('stage  opened'), lines[3])
  t.unlike((await rehearse(...argv.slice(0, -1), '6')).stdout, first.stdout)
})

test('--runs uses consecutive seeds, each reproducible on its own', async (t) => {
  const argv = ['--nodes', '20', '--effect', 'crash=100x']
  const { stdout } = await rehearse(...argv, '--runs', '3', '--seed', '8')
  const lines = stdout.trimEnd().split('\n')
  t.is(lines.length, 8)
  t.ok(lines[6]?.startsWith('exposed at the halt  0 |'), lines[6])
  t.ok(lines[4]?.startsWith('3 runs: 3 halted, 0 completed, 0 stalled; median '), lines[4])
  t.is(lines[5], 'exposed at the halt, median: 5.0 %')
  const alone = await rehearse(...argv, '--seed', '10')
  t.is(alone.stdout.split('\n')[1], lines[3])
})

test('false halts of a good release are counted', async (t) => {
  const { stdout } = await rehearse('--nodes', '8', '--base', '0', '--runs', '2')
  t.ok(stdout.includes('false halts: 0 of 2 (0.0 %)'))
})

test('--json prints one object per event and the final result last', async (t) => {
  const { stdout, exit } = await rehearse('--nodes', '5', '--base', '0', '--json')
  t.is(exit, 0)
  const lines = stdout
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as { tag: string; data: Record<string, unknown> })
  t.alike(
    lines.map(({ tag }) => tag),
    ['rehearse', 'run', 'moment', 'moment', 'moment', 'final']
  )
  t.is(lines[1]?.data['ending'], 'completed')
  t.is(lines[1]?.data['exposedPpm'], 1_000_000)
})

test('a moment has a remedy only while the rollout needs its signers', async (t) => {
  const { stdout } = await rehearse('--open', '--nodes', '20', '--effect', 'crash=500x', '--json')
  const moments = stdout
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as { tag: string; data: Record<string, unknown> })
    .filter(({ tag }) => tag === 'moment')
  t.alike(
    new Set(moments.map(({ data }) => `${String(data['phase'])} ${typeof data['remedy']}`)),
    new Set(['waiting undefined', 'filling undefined', 'hold string'])
  )
})

test('a plan file is simulated, and validated as by propose', async (t) => {
  const file = join(await t.tmp(), 'plan.json')
  writeFileSync(file, '{"plan":"small","gate":{"settle":"30s"}}')
  const accepted = await rehearse('--nodes', '5', '--base', '0', '--plan', file)
  t.is(accepted.exit, 0)
  t.ok(accepted.stdout.includes('completed'))
  writeFileSync(file, '{"plan":"small","paln":1}')
  const refused = await rehearse('--plan', file, '--json')
  t.is(refused.exit, 2)
  t.ok(refused.stdout.includes('POLICY_INVALID'))
})

test('approvals are assumed, and a stall prints its reason', async (t) => {
  const file = join(await t.tmp(), 'plan.toml')
  const asks = 'level = "stage"\nattest = 2\nend = 2020-01-01T00:00:00Z\n[votes]\nneed = 50\n'
  writeFileSync(
    file,
    `plan = "small"\n${asks}[requires]\ndaemon = "99.0.0"\n[from]\nmin = "1.0.0"\n`
  )
  const small = await rehearse('--nodes', '4', '--base', '0', '--plan', file)
  const [head = '', first = ''] = small.stdout.split('\n')
  const assumed = 'approvals, votes, attestations, for whom it is, start and end'
  t.ok(head.endsWith(`  assuming ${assumed}`), head)
  t.ok(first.startsWith('seed 1: completed'), first)
  const lost = await rehearse('--nodes', '60', '--liars', '100%:lost', '--base', '0')
  const lines = lost.stdout.split('\n')
  t.ok(lines[1]?.startsWith('seed 1: stalled in stage 1 '), lines[1])
  t.ok(lines[3]?.startsWith('why: '), lines[3])
  t.ok(lines[4]?.startsWith('next steps: '), lines[4])
})

const effects =
  '--effect must be none or a value like crash=5x, errors=5x, latency=3x, latency=+20% or restart=+1%'

test('each usage error prints its message and exits with 2', async (t) => {
  const cases: readonly [readonly string[], string][] = [
    [['--nodes', '0'], '--nodes must be a whole number from 1 to 1000000, got "0"'],
    [['--nodes', '1e4'], '--nodes must be a whole number from 1 to 1000000, got "1e4"'],
    [['--runs', '0'], '--runs must be a whole number from 1 to 10000, got "0"'],
    [['--seed', 'x'], '--seed must be a whole number from 0 to 4294967295, got "x"'],
    [['--seed', '4294967295', '--runs', '2'], '--seed 4294967295 with --runs 2 exceeds 4294967295'],
    [['--base', '0.5'], '--base is 0.5: a bare number between 0 and 1 is ambiguous'],
    [['--base', '200'], '--base must be a percentage from 0 to 100, got "200"'],
    [['--effect', 'latency=20%'], `${effects}, got "latency=20%"`],
    [['--effect', 'crash=0x'], `${effects}, got "crash=0x"`],
    [['--effect', 'crash=5'], `${effects}, got "crash=5"`],
    [['--partition', '30%'], '--partition must look like 30%@2h+6h, got "30%"'],
    [['--partition', '30%@soon+6h'], '--partition must be a duration, got "soon"'],
    [['--offline', '0.2'], '--offline is 0.2: a bare number between 0 and 1 is ambiguous'],
    [['--liars', '2%:maybe'], '--liars must be SHARE[:MODE], got "2%:maybe"'],
    [['--shadows', '2%:maybe'], '--shadows must be SHARE[:failed|unable], got "2%:maybe"'],
    [['--plan', 'nope'], '--plan: "nope" is neither a preset nor a file'],
    [['--htlm', 'x'], 'unknown flag --htlm']
  ]
  for (const [argv, message] of cases) {
    const { exit, stderr, stdout } = await rehearse(...argv)
    t.is(exit, 2, argv.join(' '))
    t.is(stderr.split('\n')[0], `ota-publish: error: ${message}`)
    t.is(stdout, '', 'no simulation runs')
  }
})

test('S115 a release that fails in its shadows is halted before any node cuts over', async (t) => {
  const argv = ['--nodes', '300', '--seed', '1', '--shadows']
  const { stdout } = await rehearse(...argv, '100%')
  const lines = stdout.split('\n')
  t.ok(lines[0]?.endsWith('shadows 100.0 % failed'), lines[0])
  t.ok(/^seed 1: halted in its first shadows after [\d.]+ min: 0.0 % exposed/.test(lines[1] ?? ''))
  t.ok(/^first shadows: 0 passed, \d failed, 0 could not run$/.test(lines[3] ?? ''), lines[3])
})

test('the HTML report is self-contained and deterministic', async (t) => {
  const folder = await t.tmp()
  const argv = ['--nodes', '20', '--effect', 'crash=100x', '--runs', '3', '--html']
  const pages = []
  for (const name of ['a.html', 'b.html']) {
    const { exit, stdout } = await rehearse(...argv, join(folder, name))
    t.is(exit, 0)
    t.ok(stdout.endsWith(`wrote ${join(folder, name)}: open it in a browser\n`))
    pages.push(readFileSync(join(folder, name), 'utf8'))
  }
  const [page = '', again] = pages
  t.is(page, again)
  t.is(page.match(/class="line halted"/g)?.length, 3, 'one line per run')
  t.is(page.match(/<svg/g)?.length, 3, 'three plots')
  t.ok(page.includes('<h1>3 of 3 runs halted</h1>'), 'the heading states the result')
  t.ok(page.includes('ota-publish rehearse --nodes 20 --effect crash=100x --runs 3<'))
  t.absent(/https?:|src=|@import|<script/.test(page), 'nothing is fetched')
})

test('partitions, downtime, false reports and latency are deterministic', async (t) => {
  const cases = [
    ['--nodes', '8', '--partition', '40%@1h+3h'],
    ['--nodes', '12', '--offline', '25%'],
    ['--nodes', '20', '--liars', '30%:ok', '--effect', 'crash=50x'],
    ['--nodes', '60', '--effect', 'latency=+100%']
  ]
  for (const argv of cases) {
    const first = await rehearse(...argv, '--seed', '3')
    t.is(first.exit, 0, argv.join(' '))
    t.is((await rehearse(...argv, '--seed', '3')).stdout, first.stdout)
  }
})

test('an open network blocks a crashing release, and followers are counted apart', async (t) => {
  const crashing = ['--nodes', '4', '--effect', 'crash=100x']
  const open = await rehearse(...crashing, '--open')
  t.ok(open.stdout.startsWith('4 nodes in an open network  plan auto'), open.stdout)
  t.ok(/blocked after [\d.]+ min: 25.0 % exposed/.test(open.stdout))
  const { stdout } = await rehearse(...crashing, '--followers', '20')
  t.ok(
    /^4 members and 20 followers .*\n.* halted .*; 0 of 20 followers started it/.test(stdout),
    stdout
  )
  t.is((await rehearse('--open', '--followers', '1')).exit, 2)
})

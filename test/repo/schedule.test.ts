/** Every suite, scenario and test file is in `.ci/run` or in the weekly run of the opt-in suites. */
import { execFileSync, spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import test from 'brittle'
import { benchmarkCatalog, suiteCatalog } from '../support/run/catalog.ts'
import { optInCommands, optInSuites, shellCommandOf } from '../support/run/commands.ts'
import { selectFiles, suites } from '../support/run/files.ts'
import { isSlow } from '../support/run/times.ts'
import { namedTests } from '../support/scenarios.ts'
import { sourceFiles } from '../support/sources.ts'

const { scripts } = JSON.parse(readFileSync('package.json', 'utf8')) as {
  scripts: Record<string, string>
}
const weekly = optInCommands('full').map(({ line }) => shellCommandOf(line))
const ciSuites = ['default', 'rest'] as const
const sources = sourceFiles('test')
const compiled = (file: string): string => `dist/${file.replace(/\.ts$/, '.js')}`
const read = (file: string): string => readFileSync(file, 'utf8')
const isScheduled = (file: string): boolean =>
  weekly.some((command) => command.includes(compiled(file)))

const choose = (...args: string[]) =>
  spawnSync(process.execPath, ['dist/test/support/choose.js', ...args], { encoding: 'utf8' })

test('every suite is opt-in, part of `.ci/run` or a demonstration', (t) => {
  const others = ['all', 'e2e', 'gate', 'opt-in', 'demo-eras', 'demo-params']
  t.alike(Object.keys(suiteCatalog).toSorted(), [...Object.keys(optInSuites), ...others].toSorted())
  for (const command of weekly) t.absent(command.includes('npm run'), `${command} does not build`)
})

test('two of a dozen scripts list and run the suites and benchmarks', (t) => {
  t.ok(Object.keys(scripts).length <= 12)
  t.alike(
    Object.values(benchmarkCatalog)
      .map(({ command }) => command.split(' ').at(-1))
      .toSorted((a = '', b = '') => a.localeCompare(b)),
    sources
      .filter((file) => /^test\/bench\/[\w-]+\.ts$/.test(file))
      .map(compiled)
      .toSorted((a, b) => a.localeCompare(b))
  )
  t.ok(/^ {2}chaos +.*\(needs root.*minutes\)$/m.test(choose('suite').stdout))
  t.ok(choose('bench').stdout.includes('\n  proxy '))
  t.ok(choose('suite', 'wire', '--help').stdout.includes('--messages'), 'flags reach the suite')
  t.is(choose('suite', 'wire', '--a flag').status, 2, 'and so does its exit code')
  const unknown = choose('bench', 'constructor')
  t.alike([unknown.status, unknown.stderr.includes('no bench "constructor"')], [2, true])
})

test('every test file is in a scheduled run', (t) => {
  const files = sources.filter((file) => file.endsWith('.test.ts'))
  const parts = weekly.flatMap((command) => /run\.js ([^-].*)/.exec(command)?.[1]?.split(' ') ?? [])
  const weeklySuites = suites.filter((suite) =>
    weekly.some((one) => one.endsWith(`--suite ${suite}`))
  )
  const run = new Set([
    ...[...ciSuites, ...weeklySuites].flatMap((suite) => selectFiles(files, suite, [])),
    ...selectFiles(files, 'all', parts)
  ])
  t.alike(
    files.filter((file) => !run.has(file)),
    []
  )
})

test('each security scenario of a slow file also has a test in CI', (t) => {
  const inCi = new Set(ciSuites.flatMap((suite) => selectFiles(sources, suite, [])))
  const named = namedTests()
  const covered = named.filter(({ path }) => inCi.has(path)).flatMap((one) => one.scenarios)
  const slow = named.filter(({ path }) => isSlow(path)).flatMap((one) => one.scenarios)
  t.ok(slow.length > 0)
  t.alike(
    slow.filter((scenario) => !covered.includes(scenario)),
    []
  )
})

test('every suite that is a program is in a scheduled run', (t) => {
  const isStartedByTest = (file: string): boolean =>
    basename(file) !== 'main.ts' &&
    sources
      .filter((other) => other !== file && other.startsWith(dirname(dirname(file))))
      .some((other) => read(other).includes(basename(compiled(file))))
  const programs = sources.filter((file) => /^test\/(?:e2e|security)\/.*main\.ts$/.test(file))
  t.alike(
    programs.filter((file) => !isScheduled(file) && !isStartedByTest(file)),
    [],
    'add each to catalog.ts and commands.ts in test/support/run'
  )
})

test('every scenario of a suite is in a scheduled run', (t) => {
  const programs = sources.filter(
    (file) => file.endsWith('main.ts') && /namesFlag\(/.test(read(file))
  )
  t.ok(programs.includes('test/e2e/acceptance/main.ts'))
  for (const program of programs.map(compiled)) {
    const help = execFileSync(process.execPath, [program, '--help'], { encoding: 'utf8' })
    const lists = [...help.matchAll(/^(--\S+) takes: (.*)$/gm)]
    t.ok(lists.length > 0)
    for (const [, flag, choices = ''] of lists) {
      const valueIn = (text: string) => new RegExp(`${flag} ([^\\s\\]]+)`).exec(text)?.[1]
      const scheduled = weekly
        .filter((command) => command.includes(program))
        .flatMap((command) => (valueIn(command) ?? valueIn(help) ?? '').split(','))
      t.alike(
        [...new Set(scheduled)].toSorted(),
        choices.split(',').toSorted(),
        `test/support/run/commands.ts has every ${flag} of ${program}`
      )
    }
  }
})

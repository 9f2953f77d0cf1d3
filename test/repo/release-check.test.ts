/** The check before a release covers what CI leaves out, and remembers passes only for the same code. */
import { execFileSync } from 'node:child_process'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { selectFiles } from '../support/run/files.ts'
import { PassRecord, releaseSteps } from '../support/run/release-check.ts'
import { sourceFiles } from '../support/sources.ts'

const passed = [{ name: 'one', status: 'passed' }] as const

test('every test file but those of real programs runs in CI or before a release', (t) => {
  const files = sourceFiles('test').filter((file) => file.endsWith('.test.ts'))
  const steps = releaseSteps(files)
  const inCi = [...selectFiles(files, 'default', []), ...selectFiles(files, 'rest', [])]
  const run = new Set([...inCi, ...steps.files])
  t.alike(
    files.filter((file) => !run.has(file) && !file.includes('/acceptance/')),
    []
  )
  for (const line of ['outages --incidents', 'mutants', 'seeded'])
    t.ok(
      steps.commands.some((command) => command.line === line),
      line
    )
})

test('the parts of the histories play each of the 2,000 seeds once', (t) => {
  const seeds = releaseSteps([]).commands.flatMap(({ line }) => {
    const [, from = 0, runs = 0] = /^histories --from (\d+) --runs (\d+)$/.exec(line) ?? []
    return Array.from({ length: Number(runs) }, (_, index) => Number(from) + index)
  })
  t.alike(
    seeds,
    Array.from({ length: 2_000 }, (_, index) => index + 1)
  )
})

test('the workflow drafts a release only after the check', (t) => {
  const workflow = readFileSync('.github/workflows/ci.yml', 'utf8')
  t.ok(workflow.includes('.ci/run --suite release'))
  t.ok(/^ {2}packages:\n(?: {4}.*\n)*? {4}needs: \[test, release-check\]/m.test(workflow))
})

test('a pass counts for this exact code, and a skip or a later failure does not', async (t) => {
  const root = await t.tmp()
  const write = (name: string, text: string): void => writeFileSync(join(root, name), text)
  const hasPassed = (step: string): boolean => new PassRecord(root).hasPassed(step)
  execFileSync('git', ['init', '--quiet'], { cwd: root })
  write('.gitignore', 'build')
  write('code.ts', 'first')
  const record = new PassRecord(root)
  for (const step of ['step', 'test/docs/guide', 'flaky']) record.add(step, passed)
  record.add('flaky', [{ name: 'one', status: 'failed' }])
  record.add('skipped', [...passed, { name: 'two', status: 'skipped' }])
  const steps = ['step', 'test/docs/guide', 'flaky', 'skipped', 'never']
  t.alike(steps.filter(hasPassed), ['step', 'test/docs/guide'])

  write('page.md', 'new')
  t.alike(steps.filter(hasPassed), ['step'], 'a page concerns only the tests of the manual')
  write('new.ts', '')
  t.alike(steps.filter(hasPassed), [], 'a file that is not committed counts')
  rmSync(join(root, 'new.ts'))
  write('code.ts', 'second')
  t.absent(hasPassed('step'))
  record.add('never', passed)
  write('code.ts', 'first')
  t.alike(steps.filter(hasPassed), ['step'], 'a step during a change is not recorded')
})

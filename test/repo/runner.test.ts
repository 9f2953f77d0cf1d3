/** Tests the test runner: result counting, file selection and source maps. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { runFile, type Outcome } from '../support/run/file.ts'
import { longestFirst, selectFiles } from '../support/run/files.ts'
import { mapPositions } from '../support/run/source-maps.ts'
import { summarize } from '../support/run/tap.ts'

async function run(t: TestContext, source: string, limitMs = 60_000): Promise<Outcome> {
  const file = join(await t.tmp(), 'sample.mjs')
  const imports = `import test from '${import.meta.resolve('brittle')}'
    import { skipTest } from '${new URL('../support/skip.js', import.meta.url).href}'`
  writeFileSync(file, `${imports}\n${source}`)
  return await runFile(file, limitMs, 1)
}

test('no kind of skip counts as a pass, and a skip does not hide a failure', async (t) => {
  const { results, cpuSeconds } = await run(
    t,
    `test('passes', (t) => t.is(1, 1))
    test('option', { skip: true }, (t) => t.pass())
    test('returns early', (t) => t.comment('needs root'))
    test('gives up', (t) => { t.pass(); skipTest(t, 'no tool') })
    test('fails', (t) => { t.fail(); skipTest(t, 'no tool') })`
  )
  t.is(summarize(results), '1 passed, 1 failed, 3 skipped')
  t.alike(results[3], { name: 'gives up', status: 'skipped', reason: 'no tool' })
  t.ok(cpuSeconds > 0)
})

test('a file fails if it throws, exits early or with an error, is empty or hangs', async (t) => {
  for (const [source, name] of [
    ["test('a', (t) => t.pass()); test('b', () => { throw new Error('x') })", 'b'],
    ["test('a', (t) => { t.pass(); process.exit(0) })", 'a'],
    ["test('a', (t) => { t.pass(); process.exitCode = 3 })", 'the test file'],
    ['', 'the test file']
  ] as const) {
    const last = (await run(t, source)).results.at(-1)
    t.alike([last?.name, last?.status], [name, 'failed'], source)
  }
  const { results } = await run(t, 'setInterval(() => {}, 1000)', 100)
  t.is(results[0]?.reason, 'did not finish: timed out after 0.1 s')
})

test('a file fails if it stays alive after its last test, but not during one', async (t) => {
  const { results } = await run(
    t,
    `import { setTimeout } from 'node:timers/promises'
    process.env.TEST_EXIT_MS = '100'
    test('slow', async (t) => t.is(await setTimeout(500, 1), 1))
    test('leaks', (t) => t.ok(setInterval(() => {}, 1000)))`
  )
  t.is(summarize(results), '2 passed, 1 failed, 0 skipped')
  t.ok(/^still running after its last test; open: .*timer/.test(results[2]?.reason ?? ''))
})

test('files are selected by suite or path, and the longest starts first', (t) => {
  const [unit, e2e, long] = ['t/unit/a', 't/e2e/b', 't/e2e/long/c']
  const files = [unit, e2e, long]
  t.alike(selectFiles(files, 'default', []), [unit])
  t.alike(selectFiles(files, 'e2e', []), [e2e])
  t.alike(selectFiles(files, 'all', []), [unit, e2e])
  t.alike(selectFiles(files, 'default', ['long']), [long])
  t.alike(longestFirst([unit, e2e], {}), [e2e, unit])
  t.alike(longestFirst([unit, e2e], { [unit]: 100 }), [unit, e2e])
})

test('stack traces are mapped to the TypeScript source', (t) => {
  t.ok(/\.test\.ts:\d+:\d+/.test(mapPositions(new Error('here').stack ?? '')))
})

/** Tests the test runner: result counting, batches, selection, scheduling and source maps. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import test, { type TestContext } from 'brittle'
import { runCommand, runFiles, type Outcome } from '../support/run/file.ts'
import * as files from '../support/run/files.ts'
import { runAll, type Lane } from '../support/run/scheduler.ts'
import * as times from '../support/run/times.ts'
import { mapPositions } from '../support/run/source-maps.ts'
import { summarize } from '../support/run/tap.ts'
import { sourceFiles } from '../support/sources.ts'

async function runBatch(
  t: TestContext,
  sources: readonly string[],
  limitMs = 60_000
): Promise<Outcome[]> {
  const folder = await t.tmp()
  const imports = `import test from '${import.meta.resolve('brittle')}'
    import { skipTest } from '${new URL('../support/skip.js', import.meta.url).href}'`
  const paths = sources.map((source, index) => {
    const path = join(folder, `${index}.mjs`)
    writeFileSync(path, `${imports}\n${source}`)
    return path
  })
  return await runFiles(paths, { limitMs })
}

async function run(t: TestContext, source: string, limitMs?: number): Promise<Outcome> {
  return (await runBatch(t, [source], limitMs))[0]!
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

test('files of a batch share a process, and a failure belongs to its file alone', async (t) => {
  const passes = "test('a', (t) => t.pass(`pid ${process.pid}`))"
  const failures = [
    "test('b', (t) => t.fail())",
    "test('b', () => { throw new Error('x') })",
    "test('b', () => new Promise(() => {}))",
    "test('b', (t) => { t.pass(); process.exit(0) })",
    "process.env.TEST_EXIT_MS = '100'; test('b', (t) => t.ok(setInterval(() => {}, 1000)))",
    'does not parse',
    ''
  ]
  const sources = [passes, passes, ...failures.flatMap((source) => [source, passes])]
  const outcomes = await runBatch(t, sources)
  t.alike(
    outcomes.map(({ results }) => results.every(({ status }) => status === 'passed')),
    sources.map((source) => source === passes)
  )
  const [first, second] = outcomes.map(({ output }) => /pid \d+/.exec(output)?.[0])
  t.ok(first !== undefined && first === second)
})

test('each file of a batch is charged with the CPU time of its own children', async (t) => {
  const busy = 'while (process.cpuUsage().user < 4e5);'
  const [first, second] = await runBatch(t, [
    `import { execFileSync } from 'node:child_process'
    test('a', (t) => t.ok(execFileSync(process.execPath, ['-e', '${busy}'])))`,
    "test('b', (t) => t.pass())"
  ])
  t.ok(first!.cpuSeconds > 0.4 && second!.cpuSeconds < 0.4)
})

function warningsAt(slowness: number, cpuSeconds: number): string[] {
  const usual = Array.from({ length: 340 }, (_, at) => [`${at}`, 0.5] as const)
  const all = [...usual, ['grown', cpuSeconds] as const]
  return times.heavyFileWarnings(
    new Map(all.map(([file, s]) => [file, { cpuSeconds: s * slowness }]))
  )
}

test('a file that has grown heavy is named, but not because the machine is slow', (t) => {
  for (const slowness of [0.5, 1, 4]) t.alike(warningsAt(slowness, 3), [])
  for (const slowness of [0.5, 1, 4])
    t.ok(/^too heavy.*: grown /.test(warningsAt(slowness, 9).join()))
})

const placesOf = (file: string): string =>
  (['default', 'rest', 'slow'] as const)
    .filter((suite) => files.selectFiles([file], suite, []).length > 0)
    .join()

test('recorded times decide where a file runs, and each runs in exactly one place', (t) => {
  const byPlace = Map.groupBy(times.recordedFiles, placesOf)
  t.alike([...byPlace.keys()].toSorted(), ['default', 'rest', 'slow'])
  t.ok(byPlace.get('slow')!.every((file) => times.cpuSecondsOf(file) >= 4.5))
  t.alike(byPlace.get('default')!.filter(times.isHeavy).toSorted(), files.endToEndSample)
  for (const name of Object.keys(times.alwaysInCi))
    t.ok(existsSync(`test/${name}.test.ts`) && !times.isSlow(`test/${name}.test.ts`), name)
})

test('a command passes by its exit code', async (t) => {
  for (const [command, status] of Object.entries({ true: 'passed', 'true && false': 'failed' })) {
    const { results } = await runCommand('x', command, { limitMs: 60_000, isBackground: true })
    t.is(results[0]?.status, status)
  }
})

test('a stopped runner also stops the tests of a runner that it started', async (t) => {
  const folder = await t.tmp()
  const server = createServer().listen(join(folder, 'socket'))
  t.teardown(() => void server.close())
  const start = `import * as runner from '${new URL('../support/run/file.js', import.meta.url).href}'
    runner.stopTestsOnExit()`
  const sources = {
    outer: `${start}; await runner.runCommand('x', 'node ${folder}/inner.mjs', { limitMs: 60_000 })`,
    inner: `${start}; await runner.runFiles(['${folder}/waits.mjs'], { limitMs: 60_000 })`,
    waits: `import { connect } from 'node:net'
      await new Promise((resolve) => connect('${folder}/socket').resume().on('close', resolve))`
  }
  for (const [name, source] of Object.entries(sources))
    writeFileSync(join(folder, `${name}.mjs`), source)

  const outer = spawn(process.execPath, [join(folder, 'outer.mjs')])
  const [connection] = (await once(server, 'connection')) as [Socket]
  t.teardown(() => void connection.destroy())
  outer.kill('SIGINT')
  const [[code]] = await Promise.all([once(outer, 'exit'), once(connection.resume(), 'close')])
  t.is(code, 1)
})

test('files are selected by suite or path, and the longest starts first', (t) => {
  const [e2e, long, service, unit] = [
    'test/e2e/a',
    'test/e2e/long/b',
    'test/security/c',
    'test/unit/d'
  ]
  const all = [e2e, long, service, unit]
  t.alike(files.selectFiles(all, 'default', []), [unit])
  t.alike(files.selectFiles(all, 'rest', []), [e2e, service])
  t.alike(files.selectFiles(all, 'e2e', []), [e2e])
  t.alike(files.selectFiles(all, 'all', []), [e2e, service, unit])
  t.alike(files.selectFiles(all, 'default', ['long']), [long])
  const order = files.longestFirst(files.batchesOf([unit, e2e])).flatMap((batch) => batch.files)
  t.alike(order, [e2e, unit])
  for (const path of [...files.endToEndSample, ...files.fleetHarnesses, ...times.recordedFiles])
    t.ok(existsSync(path), path)
})

test('the shards together run every file once', (t) => {
  const all = sourceFiles('test').filter((file) => file.endsWith('.test.ts'))
  const batches = files.batchesOf(all)
  for (const count of [1, 2, 3, 7]) {
    const shards = Array.from({ length: count }, (_, at) => files.shardOf(batches, at + 1, count))
    t.alike(
      shards
        .flat()
        .flatMap((batch) => batch.files)
        .toSorted(),
      all.toSorted()
    )
  }
  t.alike(files.batchesOf(all.toReversed()), batches, 'whatever the order of the folder listing')
  t.is(batches.find((batch) => batch.files[0]?.includes('peer-seeding'))?.lane, 'fleet')
})

const bothRuns = (args: string): string[] =>
  ['npm test --', 'node dist/test/support/run.js --suite rest'].map((line) =>
    `${line} ${args}`.trim()
  )

test('`.ci/run` runs `npm test` and then the rest, and fails if either does', (t) => {
  const all = sourceFiles('test').filter((file) => file.endsWith('.test.ts'))
  const select = (suite: files.Suite): string[] => files.selectFiles(all, suite, [])
  t.alike(
    [...select('default'), ...select('rest'), ...select('slow')].toSorted(),
    select('all').toSorted()
  )

  // Every program counts as installed, and the two that start tests only report their arguments.
  const mocks = `command() { :; }; exec() { "$@"; exit; }
    npm() { echo "npm $*"; [ "$1" != "$FAILS" ]; }
    node() { echo "node $*"; [ "$FAILS" != rest ]; }`
  const ci = (args: string, FAILS = ''): unknown[] => {
    const env = { PATH: process.env['PATH'], OTA_OTHER_NODES: 'none', FAILS }
    const script = `${mocks}; source .ci/run ${args}`
    const { status, stdout } = spawnSync('bash', ['-c', script, '.ci/run'], { env })
    return [status, ...String(stdout).trim().split('\n').slice(1)]
  }
  for (const args of ['', '--shard 2/3', '--seed=4 --shard 1/2'])
    t.alike(ci(args), [0, ...bothRuns(args)])
  for (const failing of ['test', 'rest']) t.alike(ci('', failing), [1, ...bothRuns('')])
  for (const args of ['--suite opt-in --shard 2/6', '--shard 1/2 compat'])
    t.alike(ci(args), [0, `npm run --silent suite -- all ${args}`])
})

test('every job runs, and never more than two fleets at once', async (t) => {
  const lanes: readonly Lane[] = ['fleet', 'fleet', 'service', 'compute']
  let [fleets, most, done] = [0, 0, 0]
  const jobs = Array.from({ length: 40 }, (_, index) => {
    const lane = lanes[index % lanes.length]!
    const work = async (): Promise<void> => {
      if (lane === 'fleet') most = Math.max(most, ++fleets)
      for (let turn = 0; turn <= index % 7; turn++) await setImmediate()
      if (lane === 'fleet') fleets--
      done++
    }
    return { lane, run: work }
  })
  await runAll(jobs, { cores: 4, spareShare: () => setImmediate(1) })
  t.alike([most, done], [2, 40])
})

async function mostServicesAt(spare: number): Promise<number> {
  let [services, most] = [0, 0]
  const work = async (): Promise<void> => {
    most = Math.max(most, ++services)
    for (let turn = 0; turn < 20; turn++) await setImmediate()
    services--
  }
  const jobs = Array.from({ length: 20 }, () => ({ lane: 'service' as const, run: work }))
  await runAll(jobs, { cores: 2, spareShare: () => setImmediate(spare) })
  return most
}

test('further services start only while CPU time is spare, and up to a limit', async (t) => {
  t.alike(
    [await mostServicesAt(0.2), await mostServicesAt(NaN), await mostServicesAt(0.8)],
    [4, 4, 6]
  )
})

test('a file that enters a namespace or starts a fleet has a process of its own', (t) => {
  const batches = files.batchesOf(sourceFiles('test').filter((file) => file.endsWith('.test.ts')))
  const sizeOf = (part: string) =>
    batches.find((batch) => batch.files.some((file) => file.includes(part)))!.files.length
  t.alike(['launcher/taken-ports', 'key-compromise'].map(sizeOf), [1, 1])
  t.ok(sizeOf('gossip/address-exchange') > 1)
})

test('stack traces are mapped to the TypeScript source', (t) => {
  t.ok(/\.test\.ts:\d+:\d+/.test(mapPositions(new Error('here').stack ?? '')))
})

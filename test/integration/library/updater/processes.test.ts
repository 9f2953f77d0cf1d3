// The published entry point in real processes, which end in every way that a program can.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { buildSync } from 'esbuild'
import { waitForDetachedChecks } from '../../../support/library/detached-checks.ts'
import {
  installVersions,
  offlineOptions,
  storedState
} from '../../../support/library/installed-folder.ts'
import { socketTimeout } from '../../../support/library/subscription-helpers.ts'

const entry = new URL('../../../../lib/library/updater/bundle.js', import.meta.url)

async function node(...args: readonly string[]): Promise<{ out: string; err: string }> {
  return await new Promise((resolve) => {
    execFile(process.execPath, args, { env: {} }, (_, out, err) =>
      resolve({ out: out.trim(), err })
    )
  })
}

/** Prints the label that runs, and then runs `code`. */
function launcher(options: object, code = '', from = entry.href): string {
  return `const { openUpdater } = await import('${from}')
    const updater = await openUpdater(${JSON.stringify({ ...offlineOptions, background: false, ...options })})
    console.log(updater.current.label)
    ${code}`
}

async function launch(options: object, code = '', before = ''): ReturnType<typeof node> {
  return await node('--input-type=module', '-e', `${before}\n${launcher(options, code)}`)
}

const confirm = 'await updater.confirm();'
const signal = (name: string): string =>
  `process.kill(process.pid, '${name}'); setTimeout(() => {}, 60_000)`

const endings = [
  ['staged', 'process.exit(0)', '2 2'],
  ['staged', 'process.exit(1)', '2 1'],
  ['staged', 'throw new Error()', '2 1'],
  ['staged', `${confirm} await updater.close(); throw new Error()`, '2 2 2 1'],
  ['confirmed', `${confirm} ${signal('SIGKILL')}`, '2 2 2 1'],
  ['confirmed', `${confirm} ${signal('SIGINT')}`, '2 2 2 2'],
  ['confirmed', `throw Object.assign(new Error('of a socket'), { code: 'EPIPE' })`, '2 2 2 1'],
  ['confirmed', `${confirm} process.exit(2)`, '2 2 2 2']
] as const

test('crashes fail a version, and ordinary exits do not', socketTimeout, async (t) => {
  const results = endings.map(async ([second, code, expected]) => {
    const folder = await t.tmp()
    installVersions(folder, second)
    const majors: string[] = []
    for (const _ of expected.split(' ')) majors.push((await launch({ folder }, code)).out[0] ?? '')
    t.is(majors.join(' '), expected, `${second}: ${code}`)
    t.is(storedState(folder).failures.length, expected.endsWith('1') ? 1 : 0)
  })
  await Promise.all(results)
})

const stream = "setInterval(() => process.stdout.write('row\\n'), 5)"
const blocking = "for (const { writeSync } = await import('node:fs'); ; ) writeSync(1, 'row\\n')"

/** Runs a program whose reader leaves after the first output, and returns its error output. */
async function readBriefly(via: 'pipe' | 'socket', program: string): Promise<string> {
  const script = `"$0" --input-type=module -e "$1" ${via === 'pipe' ? '| head -n 1' : ''}`
  const child = spawn('sh', ['-c', script, process.execPath, program])
  let errors = ''
  child.stdout.once('data', () => child.stdout.destroy())
  child.stderr.on('data', (chunk) => (errors += chunk))
  await once(child, 'close')
  return errors
}

test(
  'a reader that leaves early neither fails nor confirms a version',
  socketTimeout,
  async (t) => {
    const runs = [
      ['confirmed', false, 'pipe', `${confirm} ${stream}`],
      ['confirmed', false, 'socket', stream],
      ['staged', false, 'pipe', blocking],
      ['staged', 'detached', 'pipe', stream]
    ] as const
    const results = runs.map(async ([second, background, via, code]) => {
      const folder = await t.tmp()
      installVersions(folder, second)
      const options = { folder, background, intervalMs: 3_600_000 }
      for (let run = 0; run < 3; run++)
        t.ok((await readBriefly(via, launcher(options, code))).includes('EPIPE'))
      t.is((await launch(options, 'process.exit(1)')).out, '2.0.0', `${second}, ${via}: ${code}`)
      t.is(storedState(folder).current?.confirmedMs === null, second === 'staged')
      await waitForDetachedChecks(folder)
      t.is(existsSync(join(folder, 'last-check.json')), background === 'detached')
    })
    await Promise.all(results)
  }
)

test('a tool checks in another process, once per interval', socketTimeout, async (t) => {
  const folder = await t.tmp()
  installVersions(folder, 'staged')
  const options = { folder, background: 'detached', intervalMs: 3_600_000 }
  const read = (name: string): string => readFileSync(join(folder, name), 'utf8')
  await launch(options, "updater.metric('errors', 1); process.exit(0)")
  await waitForDetachedChecks(folder)
  t.ok(existsSync(join(folder, 'last-check.json')), 'the check was made')
  t.ok(storedState(folder).current?.hasRun, 'the exit confirmed the version')
  t.ok(read('metrics.log').includes('"errors"'), 'and kept its readings')
  const schedule = read('schedule.json')
  const { out } = await launch(
    options,
    `${confirm} console.log(process.moduleLoadList.filter((name) => /dgram|crypto/.test(name)))`
  )
  t.is(out, '2.0.0\n[]', 'the tool itself loads no network code')
  t.is(read('schedule.json'), schedule, 'no further check was started')
})

test('a folder that cannot be written keeps no version from starting', socketTimeout, async (t) => {
  const root = await t.tmp()
  chmodSync(root, 0o755)
  const [folder, bundled] = [join(root, 'updates'), join(root, 'app')]
  installVersions(folder, 'staged')
  mkdirSync(bundled)
  writeFileSync(join(bundled, 'main.mjs'), '')
  chmodSync(folder, 0o555)
  // Permissions do not bind root, and its replacement may be unable to read the package.
  const before = `await import('${entry.href}'); await import('${new URL('../../index.js', entry).href}')
    if (process.getuid() === 0) process.setuid(65534)`
  const rest = `${confirm} console.log((await updater.update()).status); await updater.close()`
  const installed = await launch({ folder }, rest, before)
  t.is(installed.out, '1.0.0\noffline', 'a trial that cannot be recorded does not begin')
  t.ok(installed.err.includes('updates are not possible'), installed.err)
  const options = { folder: join(folder, 'new'), bundled, version: '0.1.0' }
  const fresh = await launch(options, rest, before)
  t.is(fresh.out, '0.1.0\noffline')
  chmodSync(folder, 0o755)
})

test('an unsuitable runtime or bundle is named', socketTimeout, async (t) => {
  const folder = await t.tmp()
  const bun = await launch({ folder }, '', "process.versions.bun = '1.0.0'")
  t.ok(bun.err.includes('do not work in Bun'), bun.err)
  const old = await launch(
    { folder },
    '',
    "Object.defineProperty(process.versions, 'napi', { value: '9' })"
  )
  t.ok(old.err.includes('needs Node 26') && old.err.includes('HOST_UNSUPPORTED'), old.err)
  const outfile = join(folder, 'launcher.mjs')
  const stdin = { contents: launcher({ folder }, '', entry.pathname), resolveDir: folder }
  buildSync({ stdin, outfile, bundle: true, platform: 'node', format: 'esm', logLevel: 'error' })
  const { err } = await node(outfile)
  t.ok(err.includes('cannot load its native addons') && err.includes('external'), err)
})

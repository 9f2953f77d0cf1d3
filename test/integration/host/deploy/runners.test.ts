// Two more runners, defined and registered here alone, on a real launcher and deployer.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { noop } from '../../../../lib/core/base/noop.ts'
import type { Runner } from '../../../../lib/host/deploy/runner/runner.ts'
import { RunnerSet } from '../../../../lib/host/deploy/runner/runner-set.ts'
import { runners } from '../../../../lib/host/deploy/runners/registry.ts'
import { mergeRunSpec, noLocalApp } from '../../../../lib/host/deploy/spec/runspec.ts'
import { skippedShadow } from '../../../../lib/host/deploy/shadow/jail-run.ts'
import { runHook } from '../../../../lib/host/deploy/state/jailed-hook.ts'
import { disk as testDisk, writeTree } from '../../../support/core/artifact/trees.ts'
import type { TestDaemon } from '../../../support/host/test-daemon.ts'
import { type CustomRelease } from '../../../support/host/test-daemon.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { readShadowReport } from '../../../../lib/host/deploy/shadow/report.ts'
import { TestHost } from '../../../support/host/test-host.ts'

const slow = { timeout: 120_000 }
const idOf = (letter: string): string => `${'r'.repeat(51)}${letter}`

/** Runs `start` as a shell script, in a folder that it prepares for each release. */
const scriptRunner: Runner = {
  accepts: ({ name }) => name === 'script',
  owns: ({ runner }) => runner === 'script',
  writesToTree: false,
  async createSpec(candidate, local) {
    const spec = mergeRunSpec(candidate, local)
    return { ...spec, runner: 'script', runnerSettings: spec.argv.join(' '), argv: ['false'] }
  },
  async install({ disk, home, spec }) {
    await disk.makeFolder(join(home.path, 'scripts', spec.release))
  },
  async collect({ disk, home }, keep) {
    const folder = join(home.path, 'scripts')
    for (const name of await disk.list(folder)) {
      if (!keep.includes(name)) await disk.remove(join(folder, name))
    }
  },
  requirements: () => [{ kind: 'runner', check: 'consent', subject: 'shell-allowed' }],
  checks: {
    consent: async (file, home) =>
      existsSync(join(home.path, file))
        ? null
        : { reason: 'denied', text: 'scripts are not allowed', remedy: `create ${file}` }
  },
  suspects: async () => [],
  program: {
    async spawnOrder({ home, spec }, order) {
      const script = `cd ${join(home.path, 'scripts', spec.release)}; ${String(spec.runnerSettings)}`
      return { ...order, argv: ['sh', '-c', script] }
    },
    async exec({ home, spec }, argv, bounds) {
      const cwd = join(home.path, 'scripts', spec.release)
      return await home.commands.run(['/bin/sh', '-c', argv.join(' ')], { ...bounds, cwd, env: {} })
    },
    run: async () => await Promise.reject(new Error('these releases have no release command')),
    runHook,
    runShadow: async () => skippedShadow('scripts have no shadow'),
    startFault: async () => null
  }
}

/** Has no program: it shows the installed release's version in the file `notice`. */
const noticeRunner: Runner = {
  accepts: ({ name }) => name === 'notice',
  owns: ({ runner }) => runner === 'notice',
  writesToTree: false,
  createSpec: async (candidate, local) => ({ ...mergeRunSpec(candidate, local), runner: 'notice' }),
  requirements: () => [],
  suspects: async () => [],
  open: ({ home, emit }) => ({
    slots: {
      start({ slot }, { spec }) {
        writeFileSync(join(home.path, 'notice'), spec.version)
        emit({ tag: 'healthy', slot })
      },
      async perform({ tag, slot }) {
        if (tag !== 'end') return
        rmSync(join(home.path, 'notice'))
        emit({ tag: 'ended', slot })
      },
      async adopt(_slot, { spec }) {
        writeFileSync(join(home.path, 'notice'), `${spec.version} again`)
        return 'healthy'
      },
      vacate: noop
    },
    close: noop
  })
}

const extended = new RunnerSet([scriptRunner, noticeRunner, ...runners.all])

const program = {
  ota: 1,
  handover: { warm: 0, observe: 0 },
  state: { class: 'none' }
}
const samples = {
  p: {
    ...program,
    name: 'plain',
    start: ['sleep', '600'],
    health: { probe: { alive: 0.1 } },
    shadow: { policy: 'off' },
    network: { policy: 'off' }
  },
  s: {
    ...program,
    name: 'script',
    start: ['echo $$ > pid; exec sleep 600'],
    health: { probe: { command: ['test -s pid'] } }
  },
  n: { ota: 1, name: 'notice', version: '1.2.3' },
  d: { ota: 1, name: 'site' }
}

async function setUp(t: TestContext) {
  const root = await t.tmp()
  const home = join(root, 'home')
  mkdirSync(home, { mode: 0o700 })
  const laid = new Map<string, CustomRelease>()
  for (const [letter, ota] of Object.entries(samples)) {
    const folder = await writeTree(join(root, letter), { 'ota.json': JSON.stringify(ota) })
    laid.set(idOf(letter), { folder, kind: 'code' })
  }
  const host = new TestHost(t, home, { laid, runners: extended })
  await host.start()
  const node = {
    home,
    get daemon(): TestDaemon {
      return host.daemon
    },
    restart: async (): Promise<void> => await host.start(),
    async settleOn(letter: string): Promise<void> {
      await node.daemon.until(
        ({ op, pointer, slots }) =>
          op === null && pointer?.release === idOf(letter) && !(slots.a && slots.b)
      )
      await node.daemon.deployer.idle()
    },
    async install(letter: string): Promise<void> {
      await node.daemon.upgradeTo(idOf(letter))
      await node.settleOn(letter)
    },
    async pids(): Promise<readonly number[]> {
      const { a, b } = (await node.daemon.deployer.view()).slots
      return [a, b].flatMap((slot) => slot?.pid ?? [])
    }
  }
  return node
}

test('a registered runner with a program is checked, supervised and collected', slow, async (t) => {
  const node = await setUp(t)
  const folder = join(node.home, 'scripts', idOf('s'))
  await node.install('p')
  const before = await node.pids()

  node.daemon.dispatch({ tag: 'set-target', release: idOf('s'), kind: 'code' })
  await node.daemon.until(({ quarantine }) => quarantine.length > 0)
  t.is(node.daemon.state?.quarantine[0]?.why, 'host', 'its unmet requirement is a host fault')
  t.is(node.daemon.deployer.failures.all[0]?.fault?.remedy, 'create shell-allowed')
  t.alike(await node.pids(), before)

  writeFileSync(join(node.home, 'shell-allowed'), '')
  node.daemon.dispatch({ tag: 'clear', release: idOf('s') })
  await node.install('s')
  const pid = Number(readFileSync(join(folder, 'pid'), 'utf8'))
  t.alike(await node.pids(), [pid], 'its command replaced the process, and its probe passed')
  const report = await readShadowReport(testDisk, node.home, idOf('s'))
  t.ok(report?.why.join().includes('scripts have no shadow'), 'its own shadow was asked for')

  await node.restart()
  await node.daemon.until(({ slots, live }) => slots[live]?.status === 'healthy')
  t.alike(await node.pids(), [pid], 'a new daemon adopts and probes it')

  await node.install('d')
  t.ok(existsSync(folder), 'its files stay for a rollback')
  await node.install('p')
  t.alike(readdirSync(join(node.home, 'scripts')), [])
})

test('a registered runner without a program holds its own slots', slow, async (t) => {
  const node = await setUp(t)
  const notice = join(node.home, 'notice')
  await node.install('p')
  await node.install('n')
  t.alike([readFileSync(notice, 'utf8'), await node.pids()], ['1.2.3', []])
  t.absent(existsSync(join(node.home, 'data')), 'it is not taken for a data release')

  await node.restart()
  t.is(readFileSync(notice, 'utf8'), '1.2.3 again')

  node.daemon.dispatch({ tag: 'rollback' })
  await node.settleOn('p')
  t.alike([existsSync(notice), (await node.pids()).length], [false, 1])
})

test("no runner claims the run spec of a newer daemon's runner", (t) => {
  const ota = decodeOtaJson(fromText(JSON.stringify(samples.p)))
  const spec = mergeRunSpec({ release: idOf('p'), ota }, noLocalApp)
  t.is(runners.of(spec), runners.accepting(ota))
  void t.exception(() => runners.of({ ...spec, runner: 'unknown' }), /cannot run the release/)
  t.is(runners.find({ ...spec, runner: 'unknown', argv: [] }), null)
})

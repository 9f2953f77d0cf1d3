// Real workers beside a real main process. Each writes what it does to one file of events.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { noop } from '../../../../lib/core/base/noop.ts'
import { processRows } from '../../../../lib/daemon/processes/process-status.ts'
import { stopRuns } from '../../../../lib/daemon/processes/stop-runs.ts'
import { writeTree } from '../../../support/core/artifact/trees.ts'
import { local, newHome, TestHost } from '../../../support/host/test-host.ts'
import { until, waitFor } from '../../../support/wait.ts'
import { reservePort } from '../../../support/ports.ts'
import { versionHealth } from '../../../../lib/core/cutover/version-health.ts'

const slow = { timeout: 180_000 }
const id = (version: number): string => 'abc'[version - 1]!.repeat(52)
const sh = (script: string): string[] => ['sh', '-c', script]
const note = (text: string): string => `echo "${text}" >>$DIR/events`
const idle = 'while :; do sleep 0.05; done'
/** Its job is a child process, and lasts while the file `busy` exists. */
const worker = sh(
  `trap 'stop=1' TERM; ${note('$OTA_PROCESS $V starts')}; echo ready
  until [ $stop ]; do sh -c 'sleep 0.05; while [ -e $DIR/busy ]; do sleep 0.05; done' || ${note('job killed')}; done
  ${note('$OTA_PROCESS $V ends')}`.replaceAll('\n', ';')
)

/** Fields of `ota.json`, and the release's other `files`. */
type Release = Readonly<Record<string, unknown>> & { readonly files?: Record<string, string> }

async function open(t: TestContext, releases: readonly Release[], selected?: string[]) {
  const dir = await t.tmp()
  const laid = new Map()
  for (const [index, { files, ...more }] of releases.entries()) {
    const folder = join(dir, `v${index + 1}`)
    const ota = {
      ota: 1,
      name: 'shop',
      env: { DIR: dir, V: String(index + 1) },
      start: sh(`${note('web $V starts')}; ${idle}`),
      listen: [{ name: 'http', default: '127.0.0.1:0' }],
      health: { probe: { command: sh('[ ! -e $DIR/unwell-$V ]') }, interval: 1 },
      handover: { class: 'overlap', proxy: 'bytes', warm: 0, observe: 0, linger: 0 },
      state: { class: 'external' },
      shadow: { policy: 'off' },
      network: { policy: 'off' },
      processes: { worker: { start: worker } },
      ...more
    }
    await writeTree(folder, { ...files, 'ota.json': JSON.stringify(ota) })
    laid.set(id(index + 1), { folder, kind: 'code' })
  }
  const options = { laid, local: { ...local, ...(selected && { processes: selected }) } }
  const host = new TestHost(t, await newHome(t), options)
  await host.start()
  const events = () =>
    existsSync(join(dir, 'events'))
      ? readFileSync(join(dir, 'events'), 'utf8').trim().split('\n')
      : []
  const seen = async (text: string, times = 1) =>
    await until(() => events().filter((line) => line === text).length >= times)
  const settle = async (version: number) =>
    await host.daemon.until(({ op, pointer }) => op === null && pointer?.release === id(version))
  const install = async (version: number) => {
    await host.daemon.upgradeTo(id(version))
    await settle(version)
  }
  const touch = (name: string) => writeFileSync(join(dir, name), '')
  const remove = async (name: string) => await rm(join(dir, name))
  return { host, events, seen, install, settle, touch, remove }
}

test(
  'workers start after the migration and the health check, and old jobs finish',
  slow,
  async (t) => {
    const release = { run: sh(note('migrated $V')) }
    const { host, events, seen, install, settle, touch, remove } = await open(t, [
      {},
      { release },
      {}
    ])
    await install(1)
    await seen('worker 1 starts')
    touch('busy')
    touch('unwell-2')
    await host.daemon.upgradeTo(id(2))
    await seen('web 2 starts')
    await host.daemon.deployer.idle()
    t.alike(events().slice(2), ['migrated 2', 'web 2 starts'])
    await remove('unwell-2')
    await settle(2)
    await seen('worker 2 starts')
    await install(3)
    await host.daemon.deployer.idle()
    t.absent(events().includes('worker 1 ends'), 'two handovers have not waited for the job')
    t.ok(existsSync(join(host.home, 'versions', id(1))), 'its files are kept')
    const hasOldWorkers = async () =>
      (await host.daemon.deployer.traffic.read()).apps.some((app) => app.hasOldWorkers)
    t.ok(await hasOldWorkers())
    await remove('busy')
    await seen('worker 1 ends')
    await waitFor('the end of the old workers', async () => !(await hasOldWorkers()))
    host.daemon.dispatch({ tag: 'rollback' })
    await seen('worker 3 ends')
    await seen('worker 2 starts', 2)
    await host.start()
    await host.stop()
    const count = (text: string) => events().filter((line) => line === text).length
    t.alike(['worker 2 starts', 'worker 2 ends', 'job killed'].map(count), [2, 2, 0])
    t.ok(readFileSync(join(host.home, 'log/app.log'), 'utf8').startsWith('worker.1 | ready\n'))
  }
)

test('a crashing worker restarts alone, and its crash loop fails the trial', slow, async (t) => {
  const broken = {
    processes: { worker: { start: sh(`${note('crash')}; echo Error: no queue; exit 3`) } },
    handover: { class: 'overlap', proxy: 'bytes', warm: 0, observe: 600, linger: 0 }
  }
  const { host, events, seen, install } = await open(t, [{}, broken])
  await install(1)
  await host.daemon.upgradeTo(id(2))
  await seen('crash', 2)
  const { apps } = await host.daemon.deployer.traffic.read()
  const { output, processOutput } = apps.find(({ release }) => release === id(2))!
  t.ok(output?.errors === 0 && processOutput!.errors > 0, 'its errors are counted apart')
  const last = await host.daemon.deployer.traffic.lastOutput(id(2))
  t.ok(last.includes('worker.1 | Error: no queue'), 'a regression would be reported with them')
  const { quarantine } = await host.daemon.until((state) => state.quarantine.length > 0)
  await seen('worker 1 starts', 2)
  t.alike(
    [quarantine[0]?.code, events().filter((line) => line === 'web 2 starts').length],
    ['crash-loop', 1]
  )
  const { message, output: text } = host.daemon.deployer.failures.all[0] ?? {}
  t.alike([message, text], ['process "worker" exited with code 3', 'Error: no queue\n'])
})

test('after the trial, a crash loop during an outage rolls nothing back', slow, async (t) => {
  const script = `${note('start $V')}; until [ -e $DIR/away ] ; do sleep 0.05; done
    echo Error: connect ECONNREFUSED; exit 1`
  const files = { 'work.sh': script }
  const fragile = { files, processes: { worker: { start: ['sh', 'work.sh'] } } }
  const { host, seen, install, touch } = await open(t, [{}, fragile])
  await install(1)
  await install(2)
  await seen('start 2')
  touch('away')
  await host.daemon.until((state) => versionHealth(state).status === 'crashing')
  await host.daemon.deployer.idle()
  const { op, pointer } = await host.daemon.until(() => true)
  t.alike([op, pointer?.release], [null, id(2)])
})

test(
  'a process for one server and a scheduled run never overlap their predecessors',
  slow,
  async (t) => {
    const report = sh(
      `${note('report $V')}; while [ -e $DIR/busy ]; do sleep 0.05; done; ${note('done')}`
    )
    const processes = {
      beat: { start: worker, servers: 'one' },
      report: { start: report, schedule: '@daily' }
    }
    const { host, events, seen, install, touch, remove } = await open(t, [
      { processes },
      { processes }
    ])
    await install(1)
    await host.daemon.deployer.idle()
    const monitor = host.daemon.deployer.furtherProcesses
    touch('busy')
    await monitor.elect(['beat'], 600_000)
    await monitor.run('report', 1)
    await Promise.all([seen('beat 1 starts'), seen('report 1')])
    await install(2)
    await monitor.run('report', 2)
    t.alike(events().slice(3), ['web 2 starts'])
    await remove('busy')
    await Promise.all([seen('done'), seen('beat 2 starts')])
    t.ok(events().indexOf('beat 1 ends') < events().indexOf('beat 2 starts'))
    await monitor.elect(['beat'], 1)
    await seen('beat 2 ends')
    t.pass('it stops when the daemon falls silent')
  }
)

test(
  'without a daemon, the launcher rolls the workers back with the web process',
  slow,
  async (t) => {
    const handover = { class: 'overlap', proxy: 'bytes', warm: 600, linger: 0 }
    const { host, seen, install } = await open(t, [{}, { handover }])
    await install(1)
    await host.daemon.upgradeTo(id(2))
    await seen('worker 2 starts')
    const { slots, routed } = await host.daemon.deployer.view()
    await host.daemon.close()
    process.kill(slots[routed!]!.pid!, 'SIGKILL')
    await t.execution(Promise.all([seen('worker 2 ends'), seen('worker 1 starts', 2)]))
  }
)

test('a server can run only the workers, each with its own variables', slow, async (t) => {
  const processes = {
    worker: {
      start: sh(`${note('$V $OTA_PROCESS_INSTANCE')}; ${idle}`),
      count: 2,
      env: { V: 'own' }
    },
    other: { start: worker }
  }
  const { host, events, seen, install } = await open(t, [{ processes }], ['worker'])
  await install(1)
  await Promise.all([seen('own 1'), seen('own 2')])
  t.alike([events().length, (await host.daemon.deployer.view()).listens], [2, {}])
})

for (const [stop, expected] of [
  [{}, ['job killed']],
  [{ target: 'process' }, []]
] as const) {
  test(`start gets its signal as a group by default: ${JSON.stringify(stop)}`, slow, async (t) => {
    const job = `${note('began')}; until [ -e $DIR/end ]; do sleep 0.05; done`
    const start = sh(
      `trap 'touch $DIR/end' TERM; (${job}) & until [ -e $DIR/end ]; do sleep 0.05; done; wait $! || ${note('job killed')}`
    )
    const { host, events, seen, install } = await open(t, [{ start, stop, processes: {} }])
    await install(1)
    await seen('began')
    await host.stop()
    t.alike(events().slice(1), [...expected])
  })
}

const longTrial = { class: 'overlap', proxy: 'bytes', warm: 0, observe: 600, linger: 0 }

test('a worker that fails its own probe fails the trial', slow, async (t) => {
  const probe = {
    command: sh(`[ ! -e $DIR/hung ] && ${note('$OTA_PROCESS.$OTA_PROCESS_INSTANCE passes')}`)
  }
  const processes = { worker: { start: worker, health: { probe, interval: 0.1, badFor: 0.2 } } }
  const { host, seen, install, touch } = await open(t, [{}, { processes, handover: longTrial }])
  await install(1)
  await host.daemon.upgradeTo(id(2))
  await seen('worker.1 passes')
  touch('hung')
  const { quarantine } = await host.daemon.until((state) => state.quarantine.length > 0)
  const { message, probe: answer } = host.daemon.deployer.failures.all[0] ?? {}
  t.alike(
    [quarantine[0]?.code, message, answer],
    ['health', 'process "worker" fails its health check', 'command exited with code 1']
  )
})

test('a version works only once the HTTP probe of its worker passes', slow, async (t) => {
  const port = await reservePort()
  const script = `http.createServer((q, r) => r.writeHead(fs.existsSync(process.env.DIR + q.url) ? 200 : 503).end()).listen(${port}, '127.0.0.1')`
  const health = { probe: { http: `${port}:/ready` }, interval: 0.1 }
  const processes = { worker: { start: ['node', '-e', script], health } }
  const { host, touch } = await open(t, [{ processes, handover: longTrial }])
  await host.daemon.upgradeTo(id(1))
  const early = await host.daemon.until((state) => versionHealth(state).process === 'worker')
  t.alike(versionHealth(early), { status: 'starting', process: 'worker', isServing: true })
  touch('ready')
  await host.daemon.until((state) => versionHealth(state).status === 'working')
})

test('a renamed worker is not blamed for the lock of its predecessor', slow, async (t) => {
  const jobs = {
    start: sh(`[ -e $DIR/busy ] && ${note('locked')} && exit 1; ${note('jobs starts')}; ${idle}`)
  }
  const { host, seen, install, touch, remove } = await open(t, [
    {},
    { processes: { jobs }, handover: longTrial }
  ])
  touch('busy')
  await install(1)
  await seen('worker 1 starts')
  await host.daemon.upgradeTo(id(2))
  const monitor = host.daemon.deployer.furtherProcesses
  await until(() => monitor.view.instances.some(({ crashes }) => crashes >= 3))
  const state = await host.daemon.until(() => true)
  t.alike([state.op?.state, versionHealth(state).status], ['trial', 'starting'])
  t.absent(
    monitor.view.instances.some(({ isFailing }) => isFailing),
    'it is no problem in status'
  )
  await remove('busy')
  await seen('jobs starts')
})

test('a server refuses a release that would leave its work undone', slow, async (t) => {
  const renamed = { processes: { jobs: { start: worker } } }
  const removed = { processes: { mailer: { start: sh(idle) } } }
  for (const [selected, next, code] of [
    [['worker'], removed, 'no-process'],
    [['web', 'worker'], renamed, 'no-process'],
    [['web', 'worker'], removed, undefined]
  ] as const) {
    const { host, install } = await open(t, [{}, next], [...selected])
    await install(1)
    host.daemon.dispatch({ tag: 'set-target', release: id(2), kind: 'code' })
    const state = await host.daemon.until(
      ({ op, quarantine }) => op?.state === 'waiting' || quarantine.length > 0
    )
    t.is(state.quarantine[0]?.code, code)
  }
})

test('without the web process, verify.run counts once it has passed there', slow, async (t) => {
  const releases = [
    { verify: { run: ['no-such-client', '${PORT}'] } },
    { verify: { run: ['sh', 'check.sh'] }, files: { 'check.sh': '[ -e $DIR/drained ]' } },
    { verify: { run: ['sh', 'check.sh'] }, files: { 'check.sh': '[ $PORT ]' } }
  ]
  const { host, install, touch, remove } = await open(t, releases, ['worker'])
  const verify = async (version: number) => {
    const { verifyCommand } = host.daemon.deployer.folders
    const result = await verifyCommand.run(id(version), id(version), new AbortController().signal)
    return result?.isSkipped ? 'skipped' : result?.failure
  }
  await install(1)
  t.is(await verify(1), 'skipped')
  await install(2)
  t.is(await verify(2), 'skipped')
  touch('drained')
  t.is(await verify(2), null)
  await remove('drained')
  t.is(await verify(2), 'exited with code 1')
  await install(3)
  t.is(await verify(3), 'skipped', 'a changed script may now test the web process')
})

test('a run outlives its release, is listed, and can be stopped', slow, async (t) => {
  const job = { start: worker, schedule: '@daily' }
  const processes = { sync: job, mail: job, late: { ...job, timeout: 1 } }
  const { host, events, seen, install } = await open(t, [{ processes }, {}])
  await install(1)
  await host.daemon.deployer.idle()
  const monitor = host.daemon.deployer.furtherProcesses
  for (const name of Object.keys(processes)) await monitor.run(name, 1)
  await Promise.all([seen('sync 1 starts'), seen('mail 1 starts')])
  await monitor.untilGone(({ name }) => name === 'late')
  t.is(host.daemon.deployer.failures.all[0]?.message, 'process "late" exceeded its timeout')
  await install(2)
  await seen('worker 2 starts')
  const [row] = processRows({
    spec: null,
    processes: [],
    troubles: [],
    instances: monitor.view.instances
  })
  t.alike([row?.name, row?.state, row?.instances?.[0]?.release], ['sync', 'removed', id(1)])

  const context = { log: noop }
  await t.exception(stopRuns(context, monitor, 'worker'), /no scheduled run of "worker"/)
  t.is(await stopRuns(context, monitor, 'sync'), 'stopped 1 run of "sync"')
  const ended = () => events().filter((line) => /^(?:sync|mail|worker).*ends$|killed/.test(line))
  t.alike(ended(), ['sync 1 ends'])
  await stopRuns(context, monitor, 'mail')
  t.alike(ended(), ['sync 1 ends', 'mail 1 ends'])
})

test('a worker as start keeps its trial when it exits at its memory limit', slow, async (t) => {
  const { host, seen } = await open(t, [
    {
      start: sh(`${note('starts')}; sleep 4; exit 12`),
      listen: [],
      processes: {},
      health: { probe: { alive: 0.1 } },
      handover: { observe: 600 }
    }
  ])
  await host.daemon.upgradeTo(id(1))
  await seen('starts', 2)
  const { op, slots, live } = await host.daemon.until(() => true)
  t.alike([op?.state, op?.starts, slots[live]?.exits], ['trial', 1, []])
})

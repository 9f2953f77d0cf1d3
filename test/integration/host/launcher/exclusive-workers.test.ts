/** Under `exclusive`, no two processes ever sign with one key. Each signature is a PID in the key's file. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import test, { type TestContext } from 'brittle'
import * as fc from 'fast-check'
import { encodePointer } from '../../../../lib/core/records/current-pointer.ts'
import { requestFallback } from '../../../../lib/host/launcher/client.ts'
import type { ProcessesView } from '../../../../lib/host/launcher/types.ts'
import { LauncherRig, openRig } from '../../../support/host/launcher-rig.ts'
import { reservePort } from '../../../support/ports.ts'
import { waitFor } from '../../../support/wait.ts'

const options = { timeout: 120_000 }
/** After its stop signal, it signs `$ROUNDS` more times. */
const signer = `trap 'left=$ROUNDS' TERM; left=-1
while [ $left != 0 ]; do for key; do echo $$ >>"$KEYS/$key"; done; sleep 0.05; left=$((left - 1)); done`

/** By name, the keys with which each worker signs. */
type Workers = readonly (readonly [string, readonly string[]])[]

/** Each takes the first two workers, and a name that has not been used. */
const changes = {
  same: (workers) => workers,
  rename: ([first, ...rest], name) => [[name, first![1]], ...rest],
  split: ([first, ...rest], name) => [[first![0], [name]], [name, first![1]], ...rest],
  merge: ([first, second, ...rest]) =>
    second ? [[second[0], [...first![1], ...second[1]]], ...rest] : [first!],
  swap: ([first, second, ...rest]) =>
    second ? [[first![0], second[1]], [second[0], first![1]], ...rest] : [first!]
} satisfies Record<string, (workers: Workers, name: string) => Workers>

const incidents = ['rollback', 'restart', 'worker-crash', 'launcher-crash', 'daemon-crash'] as const
const steps = fc.record({
  action: fc.constantFrom(...(Object.keys(changes) as (keyof typeof changes)[]), ...incidents),
  /** How long the workers of a new release go on after their stop signal. */
  rounds: fc.constantFrom(1, 4, 8),
  /** Otherwise the next step meets workers that are still stopping or waiting. */
  settles: fc.boolean()
})
type Step = typeof steps extends fc.Arbitrary<infer T> ? T : never

interface Version {
  readonly release: string
  readonly workers: Workers
  readonly rounds: number
}

const signatures = (folder: string, key: string): readonly string[] =>
  existsSync(join(folder, key)) ? readFileSync(join(folder, key), 'utf8').trim().split('\n') : []

async function instancesOf(rig: LauncherRig): Promise<ProcessesView['instances']> {
  return (await rig.client.request('processes', { action: 'list' })).instances
}

/** Stops the app and starts `version`, as an exclusive handover does. */
async function switchTo(rig: LauncherRig, version: Version, keys: string, overlaps: boolean) {
  const { release, workers, rounds } = version
  const cwd = rig.home.tree(release)
  mkdirSync(cwd, { recursive: true })
  const env = { PATH: '/usr/bin:/bin', KEYS: keys, ROUNDS: String(rounds) }
  const run = {
    release,
    gen: '0-1',
    cwd,
    env,
    argv: ['sleep', '600'],
    ports: [],
    signal: 'SIGTERM' as const
  }
  const processes = workers.map(([name, own]) => ({
    name,
    count: 1,
    runs: 'always' as const,
    overlaps,
    graceMs: 60_000,
    run: { ...run, stopTarget: 'process' as const, argv: ['sh', '-c', signer, 'signer', ...own] }
  }))
  await rig.client.request('end', { slot: 'a', drain: null, graceMs: 0 })
  await waitFor('a free slot', async () => (await rig.view()).slots.a === null)
  await rig.client.request('spawn', { slot: 'a', run: { ...run, processes }, restart: false })
  await rig.client.request('route', { slot: 'a' })
  await rig.client.request('processes', { action: 'activate', slot: 'a' })
}

/** Returns the keys with which a process has signed after its successor. `overlaps` plants that fault. */
async function play(t: TestContext, history: readonly Step[], overlaps = false) {
  const keys = await t.tmp()
  let rig = await LauncherRig.open(keys)
  const first = {
    release: 'r0',
    workers: [
      ['a', ['a']],
      ['b', ['b']],
      ['c', ['c']]
    ],
    rounds: overlaps ? 80 : 8
  } as const
  let [current, previous]: [Version, Version] = [first, first]
  const allKeys = new Set<string>()
  const settle = async (): Promise<void> =>
    await waitFor('only the current workers to sign', async () => {
      const instances = await instancesOf(rig)
      const own = current.workers.flatMap(([name, list]) => list.map((key) => ({ name, key })))
      for (const { key } of own) allKeys.add(key)
      const signs = ({ name, key }: (typeof own)[number]): boolean =>
        signatures(keys, key).at(-1) === String(instances.find((one) => one.name === name)?.pid)
      return instances.length === current.workers.length && own.every(signs)
    })
  try {
    await switchTo(rig, current, keys, overlaps)
    await settle()
    for (const [index, { action, rounds, settles }] of history.entries()) {
      if (action === 'worker-crash') {
        const pid = (await instancesOf(rig)).findLast(({ status }) => status === 'up')?.pid
        if (pid) process.kill(pid, 'SIGKILL')
      } else if (action === 'daemon-crash') {
        await rig.disconnect()
        // These releases have no files that a daemon could read.
        await rig.connect((view) => ({ ...view, slots: { a: null, b: null } }))
      } else if (action === 'launcher-crash') {
        await rig.disconnect()
        rig.launcher.kill('SIGKILL')
        await once(rig.launcher, 'exit')
        rig = await LauncherRig.open(keys)
      } else if (action === 'rollback') [current, previous] = [previous, current]
      else if (action !== 'restart') {
        const workers = changes[action](current.workers.toReversed(), `n${index}`)
        ;[current, previous] = [{ release: `r${index + 1}`, workers, rounds }, current]
      }
      if (action !== 'worker-crash' && action !== 'daemon-crash')
        await switchTo(rig, current, keys, overlaps)
      if (settles) await settle()
    }
    await settle()
  } finally {
    await rig.close()
  }
  return [...allKeys].filter((key) => {
    const turns = signatures(keys, key).filter((pid, index, all) => pid !== all[index - 1])
    return new Set(turns).size < turns.length
  })
}

test('no worker runs beside one that it replaces, whatever happens', options, async (t) => {
  const seed = Number(process.env['OTA_SEED'] ?? 1)
  const numRuns = Number(process.env['TEST_HISTORIES'] ?? 2)
  const histories = fc.array(steps, { minLength: 12, maxLength: 12 })
  for (const history of await fc.sample(fc.noBias(histories), { seed, numRuns }))
    t.alike(await play(t, history), [], history.map(({ action }) => action).join(' '))
})

test('the check finds workers that do not wait', options, async (t) => {
  t.unlike(await play(t, [{ action: 'rename', rounds: 1, settles: true }], true), [])
})

const release = '1'.repeat(52)
const server = (port: string): string =>
  `require('net').createServer((c) => c.end()).listen(${port}, '127.0.0.1', () => console.log('up')).on('error', () => {}); setInterval(() => {}, 1e6)`

/** Installs an app that runs `node.cjs` once the file `go` exists, and starts `other` on its probed port. */
async function besideCopy(t: TestContext, other: string, ownPort: 'same' | 'other') {
  const [rig, folder, port] = [await openRig(t), await t.tmp(), await reservePort()]
  writeFileSync(join(folder, other), server(String(port)))
  const copy = spawn(process.execPath, [join(folder, other)])
  t.teardown(() => void copy.kill())
  await once(copy.stdout, 'data')
  const wrapper = 'until [ -e "$1/go" ]; do sleep 0.1; done; exec "$2" node.cjs'
  await rig.install(release, 'good', {
    start: ['sh', '-c', wrapper, 'wrapper', folder, process.execPath],
    listen: [{ name: 'api', default: `127.0.0.1:${port}` }],
    health: { probe: { http: undefined, expect: undefined, tcp: 'api' } },
    handover: { class: 'exclusive', proxy: 'off' },
    processes: { signer: { start: ['sh', '-c', 'touch "$0/signed"; exec sleep 600', folder] } }
  })
  const retry = `.on('error', function () { setTimeout(() => this.listen(${port}, '127.0.0.1'), 100) })`
  const own = server(ownPort === 'same' ? String(port) : '0').replace(/\.on\(.*?\{\}\)/, retry)
  writeFileSync(join(rig.home.tree(release), 'node.cjs'), own)
  await rig.start('a', release)
  await rig.waitFor('healthy', 'a')
  const hasSigned = (): boolean => existsSync(join(folder, 'signed'))
  return { rig, copy, hasSigned, go: () => writeFileSync(join(folder, 'go'), '') }
}

test('no worker starts while another copy answers the probes', options, async (t) => {
  const check = async (path: 'daemon' | 'launcher', other: string): Promise<void> => {
    const { rig, copy, hasSigned, go } = await besideCopy(t, other, 'same')
    if (path === 'daemon') await rig.perform({ tag: 'route', slot: 'a' })
    else {
      const pointer = {
        v: 1,
        seq: 1,
        op: 1,
        release,
        gen: '0-1',
        phase: 'trial',
        prev: null
      } as const
      writeFileSync(join(rig.home.path, 'current'), encodePointer(pointer))
      await waitFor('the saved start', () => existsSync(join(rig.home.path, 'app-trial.json')))
      await requestFallback(rig.home.run)
    }
    await waitFor('a waiting worker', async () => (await instancesOf(rig))[0]?.isHeld === true)
    go()
    await sleep(2_500)
    t.absent(hasSigned(), `${path}, beside ${other}`)
    if (other === 'node.cjs')
      await waitFor('the daemon to name it', () => rig.processes.otherInstances.faults.length > 0)
    copy.kill()
    await waitFor('the worker, once the app has its port', hasSigned)
  }
  await Promise.all([
    check('daemon', 'node.cjs'),
    check('launcher', 'node.cjs'),
    check('daemon', 'old.cjs')
  ])
})

test('a program that may forward to the app holds no worker back', options, async (t) => {
  const { rig, hasSigned, go } = await besideCopy(t, 'forward.cjs', 'other')
  await rig.perform({ tag: 'route', slot: 'a' })
  go()
  await t.execution(waitFor('the worker', hasSigned))
})

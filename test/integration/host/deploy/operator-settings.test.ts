import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import type { LocalApp } from '../../../../lib/host/deploy/spec/runspec.ts'
import { readKills } from '../../../../lib/host/launcher/logs.ts'
import { inlineOtaJson } from '../../../support/host/shadow-fixture.ts'
import { local, newHome, TestHost } from '../../../support/host/test-host.ts'
import { reservePort } from '../../../support/ports.ts'
import { until } from '../../../support/wait.ts'

const options = { timeout: 90_000, skip: process.platform !== 'linux' }
const [old, next] = ['i'.repeat(52), 'j'.repeat(52)]
const base = {
  start: ['node', 'main.cjs'],
  health: { probe: { command: ['sh', '-c', 'test -e "$HOME/ready"'] }, interval: 0.2 },
  state: { class: 'external' },
  handover: { class: 'exclusive', linger: 0, warm: 0, observe: 1 },
  shadow: { policy: 'off' },
  network: { policy: 'off' }
}
const prelude = `const note = (name, text = '') => require('fs').writeFileSync(process.env.HOME + '/' + name, text)
require('fs').rmSync(process.env.HOME + '/ready', { force: true }); setInterval(() => {}, 1000);`

interface Release {
  readonly code: string
  readonly ota?: object
}

/** A node that knows the releases `old` and `next`. */
async function openHost(t: TestContext, releases: readonly Release[], own: Partial<LocalApp> = {}) {
  const laid = new Map<string, { folder: string; kind: 'code' }>()
  for (const [index, { code, ota }] of releases.entries()) {
    const folder = await t.tmp()
    writeFileSync(join(folder, 'ota.json'), inlineOtaJson({ ...base, ...ota }))
    writeFileSync(join(folder, 'main.cjs'), `${prelude}\n${code}`)
    laid.set(index === 0 ? old : next, { folder, kind: 'code' })
  }
  const host = new TestHost(t, await newHome(t), { laid, local: { ...local, ...own } })
  await host.start()
  const install = async (release: string): Promise<string | undefined> => {
    await host.daemon.upgradeTo(release)
    return (await host.daemon.until(({ op }) => op === null)).pointer?.release
  }
  return { host, install, statePath: (name: string) => join(host.home, 'state', 'live', name) }
}

async function inParallel(...cases: readonly (() => Promise<void>)[]): Promise<void> {
  await Promise.all(cases.map(async (run) => await run()))
}

/** A `stop.timeout` of 0 allows five seconds. */
const slowToStop: Release = {
  code: `process.on('SIGTERM', () => setTimeout(() => { note('flushed'); process.exit() }, 6500)); note('ready')`,
  ota: { stop: { timeout: 0 } }
}
const quick: Release = { code: "note('ready')", ota: { stop: { timeout: 0 } } }

test(
  'the app gets the time that its machine needs, or its kill is recorded',
  options,
  async (t) => {
    const upgrade = async (target: Release, own: Partial<LocalApp> = {}) => {
      const { host, install, statePath } = await openHost(t, [slowToStop, target])
      await install(old)
      host.local = { ...local, ...own }
      await host.start()
      t.is(await install(next), next)
      const kills = readKills(host.home).map(({ release, graceMs }) => [release, graceMs])
      return { kills, isFlushed: existsSync(statePath('flushed')) }
    }
    const finished = { kills: [], isFlushed: true }
    const shutDown = async (own: Partial<LocalApp>) => {
      const { host, install, statePath } = await openHost(t, [slowToStop])
      await install(old)
      host.local = { ...local, ...own }
      await host.start()
      await host.daemon.deployer.view()
      await host.stop()
      return [readKills(host.home).length, existsSync(statePath('flushed'))]
    }
    await inParallel(
      async () => t.alike(await upgrade(quick), { kills: [[old, 5_000]], isFlushed: false }),
      async () => t.alike(await upgrade(quick, { stopTimeoutMs: 60_000 }), finished, 'by a reload'),
      async () => t.alike(await upgrade({ ...quick, ota: {} }), finished, 'by the next release'),
      async () => t.alike(await shutDown({}), [1, false], 'a kill at a shutdown is recorded'),
      async () => t.alike(await shutDown({ stopTimeoutMs: 60_000 }), [0, true]),
      async () => {
        const slow = { code: "setTimeout(() => note('ready'), 2500)", ota: { startTimeout: 1 } }
        const { install } = await openHost(t, [quick, slow], { startTimeoutMs: 60_000 })
        await install(old)
        t.is(await install(next), next, 'a longer startTimeout applies')
      },
      async () => {
        const { install } = await openHost(t, [{ code: '' }], { startTimeoutMs: 1_000 })
        t.is(await install(old), undefined, "the operator's startTimeout ends a first install")
      },
      async () => {
        const code = "console.error('connect ECONNREFUSED 127.0.0.1:5432')"
        const { install } = await openHost(t, [{ code, ota: { startTimeout: 5 } }])
        t.is(await install(old), undefined, 'so does a timeout after a failed connection')
      }
    )
  }
)

test(
  "the operator's arguments reach the program, and a reload applies them",
  options,
  async (t) => {
    const code = "note('args', JSON.stringify(process.argv.slice(2))); note('ready')"
    const inShell = { start: ['sh', '-c', 'exec node main.cjs --new "$@"'] }
    const args = ['--name=a b;$HOME', '']
    const { host, install, statePath } = await openHost(t, [{ code }, { code, ota: inShell }], {
      args
    })
    const received = (): unknown => JSON.parse(readFileSync(statePath('args'), 'utf8') || 'null')
    await install(old)
    t.alike(received(), args)
    await install(next)
    t.alike(received(), ['--new', ...args])
    host.local = { ...local, args: ['{tmp}'] }
    await host.start()
    await until(() => String(received()) === `--new,${join(host.home, 'tmp', 'app')}`)
    t.pass('placeholders are filled in')
    // The handover still writes into the home, which the teardown removes.
    await host.daemon.until(({ op }) => op === null)
  }
)

test('another instance on the probed port is noticed, but no reverse proxy', options, async (t) => {
  const serve = `require('http').createServer((q, r) => r.end()).listen(process.env.API, '127.0.0.1', () => console.log('up'))`
  const beside = async (script: string, text = `${prelude}\n${serve}`, isCommand = false) => {
    const [probed, own] = [await reservePort(), await reservePort()]
    const path = join(await t.tmp(), script)
    writeFileSync(path, text)
    const other = spawn(process.execPath, [path], { env: { API: String(probed) } })
    t.teardown(() => void other.kill())
    await once(other.stdout, 'data')
    const ota = {
      listen: [{ name: 'api', default: `127.0.0.1:${probed}` }],
      health: {
        probe: isCommand ? { command: ['echo', `http://127.0.0.1:${probed}/`] } : { http: 'api:/' },
        interval: 0.2,
        badFor: 1
      }
    }
    const node = await openHost(t, [{ code: serve, ota }], { env: { API: String(own) } })
    t.is(await node.install(old), old)
    return { ...node, other, probed, own }
  }
  await inParallel(
    async () => t.alike((await beside('proxy.cjs')).host.daemon.deployer.appFaults, []),
    async () => t.alike((await beside('main.cjs', serve)).host.daemon.deployer.appFaults, []),
    async () => {
      const { deployer } = (await beside('main.cjs', undefined, true)).host.daemon
      await until(() => deployer.appFaults.length > 0)
      t.is(deployer.appFaults[0]?.listener, 'api', 'a command that names the port')
    },
    async () => {
      const { host, other, probed, own } = await beside('main.cjs')
      const fault = { part: 'probe', number: probed, code: 'EADDRINUSE', listener: 'api' }
      t.alike(host.daemon.deployer.appFaults, [fault])
      other.kill()
      await once(other, 'exit')
      const sinceMs = host.daemon.deployer.passingForMs ?? Infinity
      await until(() => (host.daemon.deployer.passingForMs ?? 0) > sinceMs + 1_500)
      t.alike(host.daemon.deployer.appFaults, [fault], 'its exit is no failure of this app')
      await host.stop()
      host.local = { ...host.local, listen: { api: `127.0.0.1:${own}` } }
      await host.start()
      await host.daemon.until(({ slots, live }) => slots[live]?.status === 'healthy')
      t.alike(host.daemon.deployer.appFaults, [])
    }
  )
})

// Installations give their release to a new user after the publisher has left.
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import createTestnet from '@hyperswarm/testnet'
import test, { type TestContext } from 'brittle'
import { verifyTree } from '../../../lib/core/artifact/scan.ts'
import { disk, prose } from '../../support/core/artifact/trees.ts'
import { bare, bareProject, skipWithoutBare } from '../../support/library/bare.ts'
import { LoopbackPublisher, type Published } from '../../support/library/loopback-publisher.ts'
import { platform, subscribeTo } from '../../support/library/subscription-helpers.ts'
import { longBakePolicy, startApp } from '../../support/library/updater-helpers.ts'
import { release, spec, type Release } from '../../support/net/feed/releases.ts'
import { until } from '../../support/wait.ts'

const timeout = { timeout: 600_000 }

const launcher = (options: object, dht: object): string => `
  import DHT from 'hyperdht'
  import Hyperswarm from 'hyperswarm'
  import { openUpdater } from 'upswell/updater'
  const program = globalThis.Bare ?? process
  const swarm = new Hyperswarm({ dht: new DHT(${JSON.stringify(dht)}) })
  swarm.on('connection', (connection) => connection.on('error', () => {}))
  const log = (event, facts) => event === 'fetched' && console.log('by', facts.route)
  const updater = await openUpdater({ ...${JSON.stringify(options)}, folder: program.argv[2], swarm, log })
  updater.on('update', async () => { await updater.close(); program.exit(0) })
  console.log('runs', (await import(updater.url('main.mjs'))).version)
  await updater.confirm()`

/** Starts the launcher again whenever it ends with 0. Returns the lines of all its runs. */
function keepRunning(t: TestContext, runtime: string, project: string, name: string): string[] {
  const lines: string[] = []
  let child: ChildProcess
  const run = async (): Promise<void> => {
    for (let code: unknown = 0; code === 0; [code] = await once(child, 'close')) {
      child = spawn(runtime, ['launcher.mjs', name], { cwd: project, stdio: ['ignore', 'pipe', 2] })
      child.stdout!.on('data', (data) => lines.push(...String(data).trim().split('\n')))
    }
  }
  const ended = run()
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL')
    await ended
  }
  t.teardown(stop, { order: -1 })
  return lines
}

async function openNetwork(t: TestContext) {
  const { bootstrap } = await createTestnet(3, t)
  const publisher = await LoopbackPublisher.create(t, bootstrap)
  const options = { network: publisher.join, platform, host: '127.0.0.1', bootstrap, peers: [] }
  const built: Release[] = []
  let last: Published | null = null
  /** Each release adds a file, and has a patch from the one before. */
  const publish = async (): Promise<Release & Published> => {
    const seq = built.length + 1
    const added = Array.from({ length: seq }, (_, i) => [`feature-${i}.js`, prose(200_000, 30 + i)])
    const main = {
      'main.mjs': `export const version = ${seq}`,
      'ota.json': '{"ota":1,"name":"app"}'
    }
    const files = { ...spec(seq), ...Object.fromEntries(added), ...main }
    const next = await release(publisher.folder('builds'), files, built.slice(-1))
    built.push(next)
    const fields = { policy: longBakePolicy, supersedes: last?.id ?? null }
    last = await publisher.releaseWithPatches(seq, next, fields)
    return { ...next, ...last }
  }
  return { publisher, options, publish }
}

for (const [name, runtime] of Object.entries({ Bare: bare, Node: process.execPath })) {
  test(`on ${name}, a fourth user gets the release from three others`, timeout, async (t) => {
    if (name === 'Bare' && skipWithoutBare(t)) return
    const { publisher, options, publish } = await openNetwork(t)
    const project = await bareProject(t, 'hyperswarm', 'hyperdht')
    let newest = await publish()
    const installer = { ...options, bundled: newest.folder, version: '1.0.1' }
    const dht = { host: options.host, bootstrap: options.bootstrap, firewalled: false }
    writeFileSync(join(project, 'launcher.mjs'), launcher(installer, dht))
    const users = ['a', 'b', 'c'].map((user) => keepRunning(t, runtime, project, user))
    for (const version of [1, 2, 3, 4]) {
      if (version > 1) newest = await publish()
      await until(() => users.every((lines) => lines.includes(`runs ${version}`)), 100)
    }
    t.alike(
      users.map((lines) => lines.slice(-4)),
      users.map(() => ['by patch', 'runs 3', 'by patch', 'runs 4']),
      'an update still costs a patch'
    )
    await publisher.leave()
    const newcomer = keepRunning(t, runtime, project, 'new')
    await until(() => newcomer.includes('runs 4'), 100)
    t.is(newcomer[0], 'runs 1', newcomer.join(', '))
    await verifyTree(disk, join(project, 'new/versions', newest.name), newest.artifact)
  })
}

test('an installation passes on the version of its installer', timeout, async (t) => {
  const { publisher, options, publish } = await openNetwork(t)
  const { folder: bundled, artifact } = await publish()
  const first = { ...options, folder: publisher.folder('first'), bundled, version: '1.0.1' }
  t.is((await (await startApp(t, first)).check({ timeoutMs: 60_000 })).status, 'up-to-date')
  await publisher.leave()
  const { current } = await startApp(t, { ...options, folder: publisher.folder('new') })
  await verifyTree(disk, current.path, artifact)
})

test('a subscription passes on what it fetched before a restart', timeout, async (t) => {
  const { publisher, options, publish } = await openNetwork(t)
  const fetch = async (user: string, { name, artifact }: Release & Published) => {
    const subscription = subscribeTo(t, publisher, { ...options, folder: publisher.folder(user) })
    await until(() => subscription.releases().some(({ id }) => id === name))
    await subscription.fetch(name, publisher.folder(`${user}-files`))
    await subscription.close()
    await verifyTree(disk, publisher.folder(`${user}-files`), artifact)
  }
  await fetch('first', await publish())
  const second = await publish()
  await fetch('first', second)
  await publisher.leave()
  await subscribeTo(t, publisher, { ...options, folder: publisher.folder('first') }).ready()
  await fetch('new', second)
  t.pass('the newcomer has the files')
})

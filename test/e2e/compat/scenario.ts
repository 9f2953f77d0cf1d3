import { rmSync, writeFileSync } from 'node:fs'
import type { Subscription } from '../../../lib/index.ts'
import type { Build } from './builds.ts'
import { observeStoredFiles, observeTraffic } from './observe.ts'
import { methodsOf } from './surface.ts'
import { at, LOOPBACK, type Workspace } from './workspace.ts'

/**
 * Takes a publisher, a node and a library user through four releases: a first install, a rollout
 * with a migration, a release that crashes, and one that the operator holds back.
 */
export async function runScenario(w: Workspace, build: Build): Promise<void> {
  await w.init(build)
  await w.release(build, 1)
  writeFileSync(w.path('network'), String(at(await w.publish(build, 'join'), '0.data.join')))
  await w.node(build, 'join @fleet.invite --slot 0')
  w.setPolicy('node', 'prefer')
  await w.node(build, 'import @r1.bundle')
  const address = await w.start(build.root, 'node')
  await w.settled('node', { 'running.label': '1.0.0' })
  await w.app('node', '/1', 'first')
  const subscription = openLibrary(w, build, [address])
  const following = follow(w, subscription)
  try {
    await rollOut(w, build, subscription)
    await w.publish(build, `watch --once ${LOOPBACK} --peers ${address}`)
    await w.node(build, 'versions')
    await announceEra(w, build, subscription)
  } finally {
    await subscription.close()
    await following
  }
  // 4.0.0 must arrive while 3.0.0 waits for its retry, so the publisher must not look for peers.
  rmSync(w.path('publisher/last-network.json'), { force: true })
  await failRelease(w, build)
  await overrideRelease(w, build)
  await queryNode(w, build)
  await w.stop('node')
  await queryPublisher(w, build)
  observeStoredFiles(w, /^(?:node|library|publisher)\/|\.pack$/)
  observeTraffic(w)
}

export function openLibrary(w: Workspace, build: Build, peers: string[]): Subscription {
  return build.library.subscribe({
    network: w.read('network'),
    folder: w.path('library'),
    invite: w.read('fleet.invite'),
    slot: 1,
    bootstrap: [],
    host: '127.0.0.1',
    peers
  })
}

async function follow(w: Workspace, subscription: Subscription): Promise<void> {
  for await (const event of subscription) {
    w.seen.add(`library event ${event.tag}`, event)
    if (event.tag !== 'turn') continue
    await subscription.fetch(event.release.id, w.path(`fetched-${event.release.label}`))
    subscription.running(event.release.id)
  }
}

async function rollOut(w: Workspace, build: Build, subscription: Subscription): Promise<void> {
  await subscription.ready()
  await w.until('the library runs 1.0.0', () => subscription.runs() !== null)
  const first = JSON.stringify(subscription.runs())
  const link = build.library.connect({ home: w.path('node') })
  for (const tag of ['link', 'state', 'report', 'rollout'] as const) {
    link.on(tag, (event) => w.seen.add(`link event ${tag}`, event, 'fields'))
  }
  await w.release(build, 2)
  await w.node(build, 'import @r2.bundle')
  await w.settled('node', { 'running.label': '2.0.0' })
  await w.until('the library runs 2.0.0', () => JSON.stringify(subscription.runs()) !== first)
  await w.completed('node')
  await w.app('node', '/2', 'second')
  w.seen.add('link status', await link.status())
  w.seen.add('link why', await link.why(), 'fields')
  w.seen.addNames('link methods', methodsOf(link))
  link.close()
  w.seen.addNames('library methods', methodsOf(subscription))
  w.seen.add('library releases', subscription.releases())
  w.seen.add('library freshness', subscription.freshness())
  w.seen.add('library peers', subscription.peers(), 'fields')
}

async function announceEra(w: Workspace, build: Build, library: Subscription): Promise<void> {
  const online = `${LOOPBACK} --timeout 1s`
  await w.publish(build, 'era announce mesh-2 -o @announce.req')
  await w.commit(build, 'announce')
  await w.publish(build, `era date mesh-2 --at 30d --force -o @date.req ${online}`)
  await w.commit(build, 'date')
  await w.publish(build, `era show ${online}`)
  await w.publish(build, 'export -o @era.bundle')
  await w.node(build, 'import @era.bundle', [0, 4])
  await w.until('the library knows the date', () => at(library.eras(), '0.phase') === 'dated')
  w.seen.add('library eras', library.eras())
}

async function failRelease(w: Workspace, build: Build): Promise<void> {
  await w.release(build, 3, { start: ['node', '-e', 'process.exit(1)'] })
  await w.node(build, 'import @r3.bundle')
  await w.node(build, 'apply 3.0.0 --now --skip-window')
  await w.settled('node', { 'running.label': '2.0.0', 'quarantine.0.why': 'own' })
}

async function overrideRelease(w: Workspace, build: Build): Promise<void> {
  for (const command of ['skip 1.0.0', 'unskip 1.0.0', 'skip 3.0.0', 'unpin', 'unhold']) {
    await w.node(build, command)
  }
  await w.node(build, 'hold --until 20d --reason maintenance')
  await w.node(build, 'pin 2.0.0')
  await w.node(build, 'label rack=seven')
  await w.release(build, 4)
  await w.node(build, 'import @r4.bundle')
  await w.node(build, 'apply 4.0.0 --now', [17])
  await w.settled('node', { 'app.health': 'well' })
}

async function queryNode(w: Workspace, build: Build): Promise<void> {
  await w.node(build, 'status', [17])
  await w.node(build, 'pin 9.9.9', [2])
  const commands = ['why 3.0.0', 'why 4.0.0', 'history', 'quarantine ls', 'trust', 'version']
  const files = ['verify @r2.bundle', 'verify @fleet.invite', 'export -o @node.bundle']
  for (const command of [...commands, ...files, 'config show', 'config check']) {
    await w.node(build, command)
  }
  const metrics = JSON.stringify(await w.node(build, 'metrics'))
  w.seen.addNames('metrics', metrics.match(/(?<=# TYPE )\w+ \w+|\b\w+(?==\\")/g) ?? [])
  for (const route of ['/status', '/why', '/trust', '/unknown']) {
    w.seen.add(`GET ${route}`, await w.control('node', route))
  }
}

async function queryPublisher(w: Workspace, build: Build): Promise<void> {
  const id = String(at(await w.publish(build, 'log'), '0.data.id'))
  const bad = String(
    at(
      w.events('node', 'report').find((e) => at(e, 'result') === 'failed'),
      'release'
    )
  )
  for (const command of [
    `show ${id}`,
    `brake ${bad} --reason crashes --alone ${LOOPBACK} +key`,
    `abort ${bad} --reason crashes -o @abort.req`,
    'keys list',
    'keys export --label signer -o @signer.key',
    'trust show',
    'export --mirror @mirror',
    'rehearse --nodes 20 --seed 1 --plan small',
    'version'
  ]) {
    await w.publish(build, command)
  }
  await w.commit(build, 'abort')
  await w.publish(build, 'log')
}

// Data releases with an `activate` command, on a real launcher and deployer.
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import test from 'brittle'
import { startTime } from '../../../../lib/host/launcher/process/pid-files.ts'
import { dataId, type DataNode, ServiceNode } from '../../../support/host/data-node.ts'
import { releases } from '../../../support/host/test-daemon.ts'
import { until } from '../../../support/wait.ts'

const slow = { timeout: 120_000 }
/** For a release that is expected never to become healthy. */
const shortStart = { startTimeout: 1 }
const hour = 3_600_000
const [a, b, c, d] = [dataId('a'), dataId('b'), dataId('c'), dataId('d')]

function lastReport({ daemon }: DataNode): readonly unknown[] {
  const { result, why, reason } = daemon.reports.at(-1) ?? {}
  return [result, why, reason]
}

function failureOf({ daemon }: DataNode, release: string) {
  return daemon.deployer.failures.all.findLast((failure) => failure.release === release)
}

test('the command follows each switch and rollback, but no restart', slow, async (t) => {
  const service = await ServiceNode.create(t, { a: {}, b: {}, c: { trialMs: hour }, d: {} })
  const { node } = service
  await node.start()
  await node.install(a)
  await node.install(b)
  t.is(service.loaded, 'ab')
  for (const isReboot of [false, true]) {
    if (isReboot) await node.stop()
    await node.start()
    await service.untilServing(b)
  }
  t.is(service.loaded, 'ab', 'restarts only probe')
  const status = { service: { command: 'sh load.sh', health: 'well' } }
  t.alike(node.daemon.deployer.services.status(), status)
  t.alike((await node.daemon.deployer.view()).listens, {}, 'the node opens no port')

  await node.daemon.upgradeTo(c)
  await until(() => service.loaded === 'abc')
  node.daemon.dispatch({ tag: 'fleet-rollback', release: c, atMs: 0, why: 'halted' })
  await service.untilServing(b)
  await node.install(d)
  node.daemon.dispatch({ tag: 'rollback' })
  await service.untilServing(b)
  t.is(service.loaded, 'abcbdb')
})

test('the validation, the command and the probe decide the trial', slow, async (t) => {
  const service = await ServiceNode.create(t, {
    a: {},
    b: { script: 'echo bad directive; exit 3' },
    c: { script: 'sleep 600', activate: { timeout: 6 } },
    d: { script: 'echo reloaded', ota: shortStart },
    e: { validate: 'false' },
    f: { trialMs: hour }
  })
  const { node } = service
  service.broken.add('d')
  await node.start()
  await node.install(a)
  const cases = [
    ['b', 'activate', 'ba', /exited with code 3\nbad directive/],
    ['c', 'activate', 'ca', /did not finish within 6 s/],
    ['d', 'start-timeout', 'da', /not healthy within 1000 ms\nreloaded\n.*HTTP 503/s],
    ['e', 'validation', '', /validation command exited/]
  ] as const
  for (const [letter, reason, loaded, text] of cases) {
    const before = service.loaded
    await node.install(dataId(letter))
    t.alike(lastReport(node), ['failed', 'own', reason], letter)
    t.alike([node.page, service.loaded], ['a', before + loaded])
    const { message, output, probe } = failureOf(node, dataId(letter)) ?? {}
    t.ok(text.test([message, output, probe].join('\n')), message)
  }
  await node.daemon.upgradeTo(dataId('f'))
  await node.daemon.until(
    ({ op, slots, live }) => op?.state === 'trial' && slots[live]?.status === 'healthy'
  )
  service.broken.add('f')
  await service.untilServing(a)
  t.alike([lastReport(node), service.loaded.slice(-2)], [['failed', 'own', 'health'], 'fa'])
})

test('a command that fails at the rollback is repeated until it succeeds', slow, async (t) => {
  // A signal ends the first round of attempts at once.
  const script = `test ! -e $DIR/killed || kill -9 $$
    test ! -e $DIR/busy || { rm $DIR/busy; exit 1; }`
  const service = await ServiceNode.create(t, {
    a: { script },
    b: { script: 'touch $DIR/busy; false' },
    c: { script: 'touch $DIR/killed; false' }
  })
  const { node } = service
  await node.start()
  await node.install(a)
  await node.install(b)
  t.alike([service.loaded, node.daemon.reports.length], ['abaa', 2])
  await node.daemon.upgradeTo(c)
  await node.daemon.until(({ op }) => op?.state === 'stuck')
  t.alike([node.page, lastReport(node)], ['a', ['failed', 'own', 'activate']])
  t.ok(failureOf(node, a)?.message.includes('killed by SIGKILL'))
  rmSync(service.file('killed'))
  await service.untilServing(a)
  t.ok(node.daemon.state?.quarantine.some(({ release }) => release === c))
})

test('a command that was interrupted runs again', slow, async (t) => {
  const script = 'test ! -e $DIR/hang || { rm $DIR/hang; exec sleep 600; }'
  const service = await ServiceNode.create(t, { a: { script }, b: { script } })
  const { node } = service
  const rebootDuring = async (action: () => unknown): Promise<void> => {
    writeFileSync(service.file('hang'), '')
    await action()
    await until(() => !existsSync(service.file('hang')))
    await node.stop()
    await node.start()
  }
  await node.start()
  await node.install(a)
  await rebootDuring(() => node.daemon.upgradeTo(b))
  await service.untilServing(b)
  t.is(service.loaded, 'abb')
  await rebootDuring(() => node.daemon.dispatch({ tag: 'rollback' }))
  await service.untilServing(a)
  t.is(service.loaded, 'abbaa')
})

test('a failed first install leaves the service without the files', slow, async (t) => {
  const service = await ServiceNode.create(t, {
    a: { script: 'false' },
    b: { ota: shortStart },
    c: {}
  })
  const { node } = service
  service.broken.add('b')
  await node.start()
  for (const [release, loaded] of [
    [a, 'a-'],
    [b, 'a-b-']
  ] as const) {
    await node.install(release)
    await until(() => service.loaded.length >= loaded.length)
    t.alike([node.page, service.loaded, node.daemon.state?.pointer], [null, loaded, null])
  }
  await node.install(c)
  t.is(service.loaded, 'a-b-c')
})

test('a missing program is a host fault, found before the switch', slow, async (t) => {
  const activate = { run: ['upswell-no-such-program'] }
  const service = await ServiceNode.create(t, { a: {}, b: { activate } })
  const { node } = service
  await node.start()
  await node.install(a)
  await node.refuse(b)
  t.alike([node.page, service.loaded, lastReport(node)], ['a', 'a', ['dropped', 'host', 'runtime']])
})

test('a child of the command keeps running, and can go on printing', slow, async (t) => {
  const script =
    '(while test ! -e $DIR/go; do sleep 0.1; done; echo late; touch $DIR/done) & echo $! > $DIR/pid'
  const service = await ServiceNode.create(t, { a: { script } })
  const { node } = service
  await node.start()
  await node.install(a)
  t.alike(lastReport(node), ['committed', null, null])
  await node.stop()
  const pid = Number(readFileSync(service.file('pid'), 'utf8'))
  writeFileSync(service.file('go'), '')
  await until(() => startTime(pid) === null)
  t.ok(existsSync(service.file('done')))
})

test('metrics are measured for the release that the service has loaded', slow, async (t) => {
  const service = await ServiceNode.create(t, { a: {}, b: {} })
  const { node } = service
  await node.start()
  for (const letter of ['a', 'b']) {
    await node.install(dataId(letter))
    const read = async () => (await node.daemon.deployer.traffic.read()).apps
    await until(async () => (await read())[0]?.metrics['page'] !== undefined)
    const means = (await read()).map(({ release, metrics: { page } }) => [
      release,
      page!.sum / page!.count
    ])
    t.alike(means, [[dataId(letter), letter.codePointAt(0)]])
  }
})

test('a completed release that fails later is compared with the previous', slow, async (t) => {
  const service = await ServiceNode.create(t, { a: {}, b: { ota: { startTimeout: 6 } } })
  const { node } = service
  const now = Date.now.bind(Date)
  t.teardown(() => void (Date.now = now))
  await node.start()
  await node.install(a)
  await node.install(b)
  node.daemon.dispatch({ tag: 'completed', release: b })
  service.broken.add('b')
  await node.daemon.until(({ failure }) => failure?.kind === 'late')
  Date.now = () => now() + 30_000
  node.daemon.dispatch({ tag: 'tick' })
  await service.untilServing(a)
  t.alike([node.page, service.loaded], ['a', 'ababa'], 'test, retry, rollback')
  t.alike(lastReport(node), ['failed', 'own', 'health'])
})

test('a service can replace plain data and a program, and the reverse', slow, async (t) => {
  const plain = { script: null }
  const service = await ServiceNode.create(t, {
    a: plain,
    b: { script: 'test "$(cat ../../data/page)" != b' },
    c: {},
    d: plain
  })
  const { node } = service
  const rollBackTo = async (release: string): Promise<void> => {
    node.daemon.dispatch({ tag: 'rollback' })
    await service.untilServing(release)
  }
  await node.start()
  await node.install(a)
  await node.install(b)
  t.alike([node.page, service.loaded], ['a', 'ba'], "the withdrawn release's command runs")
  await node.install(c)
  await node.install(d)
  t.alike([node.page, service.loaded], ['d', 'bac'], 'plain data runs no command')
  await rollBackTo(c)
  await node.install(releases.good)
  t.alike([node.page, service.loaded], [null, 'bacc'])
  await node.install(c)
  t.alike([service.loaded, (await node.daemon.deployer.view()).listens], ['baccc', {}])
  await rollBackTo(releases.good)
  t.alike([node.page, service.loaded], [null, 'baccc-'])
})

const asRoot = { ...slow, skip: process.getuid?.() !== 0 }

test('on a confined node, only an allowed command runs as root', asRoot, async (t) => {
  const script = 'echo "$(id -u) $COLOUR" > $DIR/$(cat page)'
  const ota = { env: { COLOUR: 'brown' } }
  const service = await ServiceNode.create(t, {
    a: { script, ota, activate: { privileged: false } },
    b: { script, ota },
    c: { activate: { run: ['sh', './load.sh'] } },
    d: { script: 'kill -0 1', activate: { privileged: false } }
  })
  const { node } = service
  const ranAs = (letter: string): string => readFileSync(service.file(letter), 'utf8').trim()
  node.user = { name: 'nobody', uid: 65_534, gid: 65_534 }
  await node.start()
  await node.install(a)
  t.is(ranAs('a'), '65534 brown')
  await node.refuse(b)
  t.alike([service.loaded, lastReport(node)], ['a', ['dropped', 'host', 'denied']])
  const remedy = `ota-node setup --home ${node.home} --allow-activate 'sh load.sh'`
  t.ok(failureOf(node, b)?.fault?.remedy.includes(remedy))

  node.local = { ...node.local, allowActivate: ['sh load.sh'] }
  await node.start()
  await node.daemon.until(({ quarantine }) => quarantine.every(({ active }) => !active))
  await node.install(b)
  t.is(ranAs('b'), '0', "the release's variables are left out")
  await node.refuse(c)
  t.ok(failureOf(node, c)?.fault?.remedy.includes(`${remedy} --allow-activate 'sh ./load.sh'`))
  await node.install(d)
  t.ok(failureOf(node, d)?.message.includes('as nobody; if it needs root, remove "privileged"'))
})

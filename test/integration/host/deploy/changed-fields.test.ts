/** The app runs as the `ota.json` of its release says: after an upgrade, a rollback and a local edit. */
import { chmodSync, existsSync, lstatSync, readFileSync, writeFileSync } from 'node:fs'
import { cp } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { describePart } from '../../../../lib/core/problems/node.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import { mergeRunSpec, type LocalApp } from '../../../../lib/host/deploy/spec/runspec.ts'
import { unmetLimits } from '../../../../lib/host/deploy/supervisor/applied-limits.ts'
import { readLimit } from '../../../../lib/host/system/proc.ts'
import { writeTree } from '../../../support/core/artifact/trees.ts'
import { RawClient } from '../../../support/host/proxies.ts'
import type { CustomRelease } from '../../../support/host/test-daemon.ts'
import { local, newHome, TestHost } from '../../../support/host/test-host.ts'
import { reservePort } from '../../../support/ports.ts'
import { skipTest } from '../../../support/skip.ts'
import { until, waitFor } from '../../../support/wait.ts'

type Fields = Readonly<Record<string, unknown>>

const slow = { timeout: 600_000 }
const idOf = (index: number): string => 'abcdefghijk'[index]!.repeat(52)

/** Answers `/facts` with what it knows of itself, and notes every other request and its stop signal. */
const server = String.raw`
const fs = require('fs'), { env } = process
const note = (text) => fs.appendFileSync(env.EVENTS, text + '\n')
const files = /open files +(\d+)/.exec(fs.readFileSync('/proc/self/limits', 'utf8'))[1]
const params = env.OTA_PARAMS_FILE && JSON.parse(fs.readFileSync(env.OTA_PARAMS_FILE, 'utf8'))
const answer = (socket) => socket.on('error', () => {}).once('data', (bytes) => {
  const request = String(bytes), path = /GET (\S+)/.exec(request)?.[1]
  if (path !== '/facts') note(path + ' ' + /^host: (.*)\r/im.exec(request)?.[1])
  const facts = JSON.stringify({ release: env.OTA_RELEASE, args: process.argv.slice(2), env, files, params, request })
  const body = path === '/facts' ? facts : 'jobs 1\n'
  socket.end('HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: ' + body.length + '\r\n\r\n' + body)
})
Object.keys(env).filter((key) => key.startsWith('OTA_PORT_')).forEach((key, index) => {
  const own = env[key.slice(4)] ? { host: '127.0.0.1', port: env[key.slice(4)] } : { host: env[key.replace('PORT', 'HOST')], port: env[key] }
  require('net').createServer(answer).listen(env.LISTEN_FDS ? { fd: 3 + index } : own)
})
for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => process.exit(note(signal + ' ' + env.OTA_RELEASE)))
if (env.FAILS) process.exit(1)
`

interface Facts {
  readonly release: string
  readonly args: readonly string[]
  readonly env: Readonly<Record<string, string | undefined>>
  readonly files: string
  readonly params?: Fields
  readonly request: string
}

/** The answer to a GET; null if the connection is refused, or closed without one. */
async function get(address: string, path: string): Promise<string | null> {
  const [host = '', port] = address.split(':')
  return await new Promise((resolve) => {
    let text = ''
    const socket = connect({ host, port: Number(port) })
    socket.setEncoding('utf8').on('data', (part: string) => (text += part))
    socket.on('error', () => resolve(null)).on('close', () => resolve(text || null))
    socket.write(`GET ${path} HTTP/1.0\r\nX-Forwarded-Proto: https\r\n\r\n`)
  })
}

async function factsAt(address: string): Promise<Facts | null> {
  const body = (await get(address, '/facts'))?.split('\r\n\r\n')[1]
  return body ? JSON.parse(body) : null
}

/** A node, and one release of the server for each set of fields. */
async function openNode(t: TestContext, versions: readonly Fields[], own: Partial<LocalApp> = {}) {
  const folder = await t.tmp()
  const events = join(folder, 'events')
  const laid = new Map<string, CustomRelease>()
  for (const [index, fields] of versions.entries()) {
    const ota = {
      ota: 1,
      name: 'shop',
      start: ['node', 'server.cjs'],
      health: { interval: 0.1 },
      state: { class: 'external', shared: true },
      shadow: { policy: 'off' },
      network: { policy: 'off' },
      ...fields,
      env: { EVENTS: events, ...Object(fields['env']) },
      handover: { class: 'overlap', warm: 0, observe: 0, linger: 0, ...Object(fields['handover']) }
    }
    const files = { 'server.cjs': server, [`public/${index}.js`]: `script ${index}` }
    await writeTree(join(folder, idOf(index)), { ...files, 'ota.json': JSON.stringify(ota) })
    laid.set(idOf(index), { folder: join(folder, idOf(index)), kind: 'code' })
  }
  const source = async (release: string, into: string) =>
    await cp(join(folder, release), into, { recursive: true })
  const host = new TestHost(t, await newHome(t), { laid, source, local: { ...local, ...own } })
  await host.start()
  const settle = async () =>
    await host.daemon.until(({ op, slots }) => op === null && (!slots.a || !slots.b))
  return {
    host,
    events: () => readFileSync(events, 'utf8').split('\n'),
    clearEvents: () => writeFileSync(events, ''),
    async install(index: number) {
      await host.daemon.upgradeTo(idOf(index))
      return await settle()
    },
    async rollBack() {
      const previous = host.daemon.state?.pointer?.prev?.release
      host.daemon.dispatch({ tag: 'rollback' })
      await host.daemon.until(({ pointer }) => pointer?.release === previous)
      await settle()
    }
  }
}

type TestNode = Awaited<ReturnType<typeof openNode>>

/** A field's value in version 0 or 1, and whether that value is in force. */
interface Effect {
  readonly value: (version: number) => unknown
  readonly holds: (version: number, facts: Facts, node: TestNode) => boolean | Promise<boolean>
}

const noting = (text: string) => ['sh', '-c', `echo ${text} >>$EVENTS`]
const inTree = ({ host }: TestNode, path: string): string => join(host.home, 'release', path)
/** Only the events of one version's value have been seen since it took over. */
const onlyOwn = (textOf: (version: number) => string) => (n: number, _: Facts, node: TestNode) =>
  node.events().includes(textOf(n)) && !node.events().includes(textOf(1 - n))

function effectsOn(ports: readonly number[]): Readonly<Record<string, Effect>> {
  const address = (n: number): string => `127.0.0.1:${ports[n]}`
  return {
    start: {
      value: (n) => ['node', 'server.cjs', `v${n}`],
      holds: (n, { args }) => args.join() === `v${n}`
    },
    env: {
      value: (n) => ({ [`ONLY_${n}`]: 'set', CHOSEN: 'by the release' }),
      holds: (n, { env }) =>
        env[`ONLY_${n}`] === 'set' && !env[`ONLY_${1 - n}`] && env['CHOSEN'] === 'by the operator'
    },
    listen: {
      value: (n) => [{ name: 'http', default: address(n) }],
      holds: async (n) => (await get(address(1 - n), '/')) === null
    },
    handover: {
      value: (n) => ({ proxy: 'hold', trustedProxies: n === 0 ? ['127.0.0.1'] : [] }),
      holds: (n, { request }) => request.includes('Proto: https') === (n === 0)
    },
    health: {
      value: (n) => ({
        probe: { http: `http:/up${n}`, headers: { Host: `h${n}` } },
        interval: 0.1
      }),
      holds: onlyOwn((n) => `/up${n} h${n}`)
    },
    metrics: {
      value: (n) => ({ http: `http:/m${n}`, interval: 0.1, read: { jobs: { gauge: 'jobs' } } }),
      holds: onlyOwn((n) => `/m${n} h${n}`)
    },
    limits: {
      value: (n) => ({ nofile: 200 + n }),
      holds: (n, { files }) => files === String(200 + n)
    },
    processes: {
      value: (n) => ({
        [`worker${n}`]: {
          start: ['sh', '-c', `while sleep 0.1; do echo work ${n} >>$EVENTS; done`]
        }
      }),
      holds: onlyOwn((n) => `work ${n}`)
    },
    params: {
      value: (n) => ({ size: { type: 'integer', default: n } }),
      holds: (n, { params }) => params?.['size'] === n
    },
    responsibility: {
      value: (n) => ({ fixed: 10 + n }),
      holds: (n, _, { host }) => host.daemon.deployer.responsibility === 10 + n
    },
    writable: {
      value: (n) => [`cache${n}`],
      holds: (n, _, node) =>
        existsSync(inTree(node, `cache${n}`)) && !existsSync(inTree(node, `cache${1 - n}`))
    },
    persist: {
      value: (n) => ({ folders: [`uploads${n}`] }),
      holds: (n, _, node) => lstatSync(inTree(node, `uploads${n}`)).isSymbolicLink()
    }
  }
}

/** These act once, when a version starts or stops, and the test finds them among the events. */
const eventFields = {
  release: (n: number) => ({ run: noting(`migrated ${n}`) }),
  stop: (n: number) => ({ signal: n === 0 ? 'SIGTERM' : 'SIGINT' })
}

/** The remaining fields: why they leave nothing to undo, or where they are tested. */
const otherFields = {
  'only describe the release': ['$schema', 'ota', 'name', 'version'],
  'decide whether it is installed': ['requires', 'eras', 'shadow', 'network', 'verify'],
  'apply to its own handover': ['startTimeout', 'state', 'migrate', 'check', 'parts'],
  'the tests of addresses below': ['level'],
  'deploy/assets': ['assets'],
  'deploy/activate and deploy/data-releases': ['activate', 'validate'],
  'host/container': ['image'],
  'the same as metrics': ['x-upswell-metrics']
}

test('each field takes effect with its release, and again after a rollback', slow, async (t) => {
  const ports = [await reservePort(), await reservePort()]
  const effects = Object.entries(effectsOn(ports))
  const fieldsOf = (n: number): Fields => ({
    ...Object.fromEntries(effects.map(([name, { value }]) => [name, value(n)])),
    ...Object.fromEntries(Object.entries(eventFields).map(([name, value]) => [name, value(n)]))
  })
  const { properties } = JSON.parse(readFileSync('ota.schema.json', 'utf8'))
  const covered = [...Object.keys(fieldsOf(0)), ...Object.values(otherFields).flat()]
  t.alike(covered.toSorted(), Object.keys(properties).toSorted(), 'a new field needs an effect')

  const node = await openNode(t, [0, 1].map(fieldsOf), { env: { CHOSEN: 'by the operator' } })
  const check = async (n: number, when: string): Promise<void> => {
    for (const [name, { holds }] of effects) {
      node.clearEvents()
      await waitFor(`${name} ${when}`, async () => {
        if (node.events().length > 50) node.clearEvents()
        const facts = await factsAt(`127.0.0.1:${ports[n]}`)
        return facts?.release === idOf(n) && (await holds(n, facts, node))
      })
      t.pass(`${name} ${when}`)
    }
  }
  const once = () => node.events().filter((line) => /^(?:SIG|migrated)/.test(line))
  await node.install(0)
  await check(0, 'at first')
  await node.install(1)
  t.alike(once(), ['migrated 1', `SIGTERM ${idOf(0)}`])
  await check(1, 'after the upgrade')
  await node.rollBack()
  t.alike(once(), [`SIGINT ${idOf(1)}`], 'a rollback runs no release command')
  await check(0, 'after the rollback')
})

test('a restart repairs edited files first, and keeps the edits', slow, async (t) => {
  const address = `127.0.0.1:${await reservePort()}`
  const listen = [{ name: 'http', default: address }]
  const node = await openNode(t, [{ listen, handover: { proxy: 'hold' } }])
  await node.install(0)
  const { settings, folders } = node.host.daemon.deployer
  const signed = readFileSync(inTree(node, 'ota.json'), 'utf8')
  for (const [path, text] of [
    ['public/0.js', 'edited'],
    ['ota.json', signed.replace('"env":{', '"env":{"UNSIGNED":"1",')],
    ['ota.json', 'not JSON']
  ] as const) {
    const shipped = readFileSync(inTree(node, path), 'utf8')
    chmodSync(inTree(node, path), 0o644)
    writeFileSync(inTree(node, path), text)
    await settings.restart()
    t.is(readFileSync(inTree(node, path), 'utf8'), shipped)
    t.is((await factsAt(address))?.env['EVENTS'], JSON.parse(signed).env.EVENTS)
    t.absent((await factsAt(address))?.env['UNSIGNED'])
    const named = () => folders.written.paths.filter((one) => one.startsWith('rescued/'))
    await until(() =>
      named().some((one) => readFileSync(join(node.host.home, one), 'utf8') === text)
    )
  }
})

async function faultsFor(nofile: number) {
  const ota = decodeOtaJson(Buffer.from('{ "name": "a", "start": ["a"], "health": "/" }'))
  const spec = mergeRunSpec({ release: idOf(0), ota }, local)
  const limits = { ...spec.limits, nofile }
  return await unmetLimits({ ...spec, limits }, { user: null, program: undefined })
}

test('a limit that the machine cannot give is a fault, and no other', async (t) => {
  const hard = readLimit('self', 'open files')?.hard ?? Infinity
  if (hard === Infinity) return skipTest(t, 'needs a limit on open files')
  t.alike(await faultsFor(hard), [])
  const [text = ''] = (await faultsFor(hard + 1)).map(describePart)
  t.ok(text.startsWith(`gives its app ${hard} open files, not the ${hard + 1} of limits.nofile`))
})

const modes = {
  hold: { handover: { proxy: 'hold' } },
  bytes: { handover: { proxy: 'bytes' } },
  passed: { level: 1 },
  own: { handover: { class: 'exclusive' } }
}

/** A way to serve, and addresses by name. In an address, `A` and `B` stand for two ports. */
type Layout = readonly [keyof typeof modes, Readonly<Record<string, string>>]

async function openLayouts(t: TestContext, layouts: readonly Layout[], more: Fields = {}) {
  const ports = { A: await reservePort(), B: await reservePort() }
  const fill = (text: string) => text.replace('A', String(ports.A)).replace('B', String(ports.B))
  const versions = layouts.map(([mode, addresses], index) => ({
    ...modes[mode],
    listen: Object.entries(addresses).map(([name, at]) => ({ name, default: fill(at) })),
    ...(index > 0 && more)
  }))
  const node = await openNode(t, versions)
  const tried = ['127.0.0.1:A', '127.0.0.2:A', '127.0.0.1:B']
  /** Exactly the addresses of this version answer, and that version answers on them. */
  const check = async (index: number, when: string): Promise<void> => {
    const own = Object.values(layouts[index]![1])
    const isOwn = (at: string) => own.includes(at) || own.includes(at.replace(/.*:/, '0.0.0.0:'))
    const found = await Promise.all(tried.map(async (at) => (await factsAt(fill(at)))?.release))
    const expected = tried.map((at) => (isOwn(at) ? idOf(index) : undefined))
    t.alike(found, expected, `${JSON.stringify(layouts[index])} ${when}`)
  }
  return { node, check, ports }
}

const [narrow, wide, moved] = ['127.0.0.1:A', '0.0.0.0:A', '127.0.0.1:B']

for (const mode of ['hold', 'bytes', 'passed', 'own'] as const) {
  test(`${mode}: the addresses follow each release and its rollback`, slow, async (t) => {
    const layouts: readonly Layout[] = [
      [mode, { http: narrow }],
      [mode, { http: wide }],
      [mode, { admin: narrow, http: moved }],
      [mode === 'hold' ? 'bytes' : 'hold', { web: narrow }]
    ]
    const { node, check } = await openLayouts(t, layouts)
    await node.install(0)
    for (let index = 1; index < layouts.length; index++) {
      await node.install(index)
      await check(index, 'after the upgrade')
      await node.rollBack()
      await check(0, 'after the rollback')
    }
  })
}

test('the old address serves on if the new one is taken, or its version fails', slow, async (t) => {
  const layouts = [narrow, moved, moved, wide].map((http): Layout => ['hold', { http }])
  const { node, check, ports } = await openLayouts(t, layouts, { env: { FAILS: '1' } })
  await node.install(0)
  const other = createServer().listen(ports.B, '127.0.0.1')
  t.is((await node.install(1)).quarantine.at(-1)?.code, 'port')
  other.close()
  for (const index of [2, 3]) {
    await node.install(index)
    await check(0, `after the failure of version ${index}`)
  }
})

test('an address that turns out to be taken at the switch fails the release', slow, async (t) => {
  const layouts = [narrow, wide].map((http): Layout => ['bytes', { http }])
  const { node, check, ports } = await openLayouts(t, layouts, {
    handover: { proxy: 'bytes', warm: 60 }
  })
  await node.install(0)
  const other = createServer().listen(ports.A, '127.0.0.3')
  t.teardown(() => void other.close())
  const { quarantine } = await node.install(1)
  t.alike(
    quarantine.map(({ why, code }) => [why, code]),
    [['host', 'port']]
  )
  await check(0, 'is back')
})

test('the launcher returns to the old address without a daemon', slow, async (t) => {
  const layouts = [narrow, moved].map((http): Layout => ['hold', { http }])
  const { node, ports } = await openLayouts(t, layouts, { handover: { proxy: 'hold', warm: 600 } })
  await node.install(0)
  const { daemon } = node.host
  await daemon.upgradeTo(idOf(1))
  await until(async () => (await daemon.deployer.view()).armed !== null)
  t.ok(await new RawClient(t, ports.B, 'GET /facts HTTP/1.0\r\n\r\n').receives(idOf(1)))
  const { slots, armed } = await daemon.deployer.view()
  await daemon.close()
  process.kill(slots[armed!.on]!.pid!, 'SIGKILL')
  await until(async () => (await factsAt(`127.0.0.1:${ports.A}`))?.release === idOf(0))
  t.is(await get(`127.0.0.1:${ports.B}`, '/'), null)
})

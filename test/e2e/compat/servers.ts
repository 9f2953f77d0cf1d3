/**
 * What c0fb483 added: homes made by `setup`, a private network, `persist` and containers. Needs
 * root, and a mount namespace of its own.
 */
import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { fixturePath, Observations, type Contract } from '../../support/compat/contract.ts'
import { layoutOf, tarOf, writeFolder } from '../../support/host/images/synthetic.ts'
import { hasOwnNetwork } from '../../support/own-network.ts'
import type { Build, Release } from './builds.ts'
import type { Archive } from './homes.ts'
import { at, LOOPBACK, type Workspace } from './workspace.ts'

/** Each name is a service, its home and its channel. `shop` runs a process, `box` a container. */
export const services = ['shop', 'box'] as const
type Service = (typeof services)[number]

export function serverArchive({ fixtures }: Release): Archive {
  return {
    name: `${fixtures}server-homes.json.br`,
    included: /^(?:shop|box|units|publisher)(?:\/|$)/
  }
}

let isMocked = false

/** Gives this namespace the services' users, and a systemctl that calls every unit running. */
export function mockSystemd(w: Workspace): void {
  if (!hasOwnNetwork) throw new Error('the mounts need a namespace of their own')
  const script = `
    mount -t tmpfs -o mode=755 none /run; mkdir -p /run/systemd/system /run/upper /run/work /run/bin
    mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work none /etc
    mkdir -p /etc/systemd/system
    for user in shop:x:4711 box:x:4712; do
      echo "upswell-$user:\${user##*:}::/nonexistent:/bin/false" >>/etc/passwd
      echo "upswell-$user:" >>/etc/group
    done
    for name in systemctl systemd-notify useradd; do
      printf '#!/bin/sh\\necho running\\n' >/run/bin/$name; chmod 755 /run/bin/$name
    done
    mount -t overlay -o lowerdir=/run/bin:/usr/local/sbin none /usr/local/sbin`
  // Overlays cannot be stacked, so a second workspace only replaces the units.
  execFileSync('sh', ['-ec', isMocked ? 'umount /etc/systemd/system' : script])
  isMocked = true
  fs.chmodSync(w.root, 0o711)
  fs.mkdirSync(w.path('units'), { recursive: true })
  execFileSync('mount', ['--bind', w.path('units'), '/etc/systemd/system'])
}

const common = {
  ota: 1,
  health: { probe: { http: 'http:/' }, interval: 1 },
  handover: { class: 'exclusive', proxy: 'bytes', warm: 0, observe: 0.5, linger: 0 },
  stop: { timeout: 1 },
  state: { class: 'external' },
  shadow: { policy: 'off' },
  network: { policy: 'off' }
}

/** Like the container's program, with both kinds of persistent path and a variable. */
function writeShop(w: Workspace, n: number): void {
  const server = `
    const fs = require('fs')
    const paths = ['media/log', 'shop.db']
    require('http').createServer(({ method }, response) => {
      for (const path of paths) fs.appendFileSync(path, method === 'PUT' ? '${n}' : '')
      const stored = paths.map((path) => fs.readFileSync(path))
      response.end([${n}, ...stored, process.env.GREETING, process.getuid()].join('-'))
    }).listen(process.env.PORT, '127.0.0.1')`
  const manifest = {
    ...common,
    name: 'shop',
    version: `shop-${n}`,
    start: ['node', 'server.cjs'],
    listen: [{ name: 'http', default: '127.0.0.1:0' }],
    release: { run: ['touch', `media/released-${n}`] },
    persist: { folders: ['media'], files: ['shop.db'] }
  }
  const files = { 'server.cjs': server, 'ota.json': JSON.stringify(manifest) }
  const entries = Object.entries(files).map(([name, text]) => [name, Buffer.from(text)] as const)
  writeFolder(w.path('shop-files'), new Map(entries))
}

function writeBox(w: Workspace, n: number): void {
  const flags = `-Os -s -static -nostdlib -Wl,-z,noseparate-code -DVERSION="${n}"`.split(' ')
  execFileSync('gcc', [...flags, '-o', w.path('server'), fixturePath('server.c')])
  const layer = tarOf([
    { name: 'server', text: fs.readFileSync(w.path('server')), mode: 0o755 },
    { name: 'data/', uid: 1234, mode: 0o700 }
  ])
  const config = { Cmd: ['/server'], User: '1234:1234', Volumes: { '/data': {} } }
  const listen = [{ name: 'http', default: '127.0.0.1:0', containerPort: 80 }]
  const manifest = { ...common, name: 'box', version: `box-${n}`, image: {}, listen }
  const files = layoutOf({ layers: [layer], config })
  writeFolder(w.path('box-files'), files.set('ota.json', Buffer.from(JSON.stringify(manifest))))
}

const publishFlags = '--plan fast --nodes 1 --alone +key'

export async function release(
  w: Workspace,
  build: Build,
  name: Service,
  { n, ...overrides }: { readonly n: number; readonly handover?: object }
): Promise<void> {
  const write = { shop: writeShop, box: writeBox }[name]
  write(w, n)
  const manifest = `${name}-files/ota.json`
  const changed = { ...(JSON.parse(w.read(manifest)) as object), ...overrides }
  fs.writeFileSync(w.path(manifest), JSON.stringify(changed))
  await w.publish(build, `release @${name}-files --channel ${name} ${publishFlags}`)
}

/** Hands every release to both nodes, and waits until they run these versions. */
export async function install(
  w: Workspace,
  build: Build,
  versions: Record<Service, number>
): Promise<void> {
  await w.publish(build, 'export -o @all.bundle')
  for (const name of services) await w.node(build, `import @all.bundle --home @${name}`)
  for (const name of services)
    await w.settled(name, { 'running.label': `${name}-${versions[name]}` })
}

/** Leaves two services with two releases each, and without their invite. */
export async function runServers(w: Workspace, build: Build): Promise<void> {
  mockSystemd(w)
  await w.publish(build, 'init --name compat --solo --private --memory 64MiB +key')
  await w.publish(build, 'invite --slots 2 -o @fleet.invite +key')
  fs.writeFileSync(w.path('given.env'), "GREETING='hello'\n")
  for (const [slot, name] of services.entries()) {
    const flags = `--channel ${name} --slot ${slot} --env-file @given.env --label rack=seven`
    const start = async (): Promise<void> => {
      await w.until('the unit exists', () => fs.existsSync(w.path(`units/${unitOf(name)}`)))
      await w.start(build.root, name)
    }
    const command = `setup @fleet.invite ${flags} ${LOOPBACK} --no-wait --home @${name}`
    await Promise.all([w.node(build, command), start()])
  }
  fs.rmSync(w.path('fleet.invite'))
  for (const n of [1, 2]) {
    for (const name of services) await release(w, build, name, { n })
    await install(w, build, { shop: n, box: n })
    for (const name of services) await w.app(name, '/', 'add')
    for (const name of n === 1 ? [] : services) await w.completed(name)
  }
  await stopServers(w)
}

function unitOf(name: Service): string {
  return `ota-node@${name}.service`
}

/** Starts both nodes, and returns what their apps answer. */
export async function startServers(w: Workspace, { root }: Build): Promise<string[]> {
  await Promise.all(services.map((name) => w.start(root, name)))
  for (const name of services) await w.settled(name, { 'app.health': 'well' })
  return await answers(w)
}

export async function stopServers(w: Workspace): Promise<void> {
  await Promise.all(services.map((name) => w.stop(name)))
}

async function answers(w: Workspace): Promise<string[]> {
  return await Promise.all(services.map((name) => w.app(name, '/')))
}

/**
 * Opens what `runServers` left, upgrades one service and rolls back the other. Reports the stored
 * values and the commands' output. The nodes keep running.
 */
export async function readServers(w: Workspace, build: Build): Promise<Contract> {
  mockSystemd(w)
  const seen = new Observations()
  const add = (subject: string, value: unknown): void => seen.add(subject, value, 'values')
  add('answers', await startServers(w, build))
  for (const name of services) {
    const status = at(await w.node(build, `status --service ${name}`), '0.data')
    for (const field of ['network', 'node', 'member', 'labels', 'running', 'previous', 'trust'])
      add(`${name} status`, { [field]: at(status, field) })
    add(`${name} setup`, await w.node(build, `setup --service ${name}`))
  }
  add('log', await w.publish(build, 'log'))

  await w.publish(build, 'invite --slots 1 -o @more.invite +key')
  await w.publish(build, 'rekey --alone +key')
  await w.publish(build, 'trust show')
  await release(w, build, 'shop', { n: 3 })
  await w.publish(build, `rollback --to box-1 --channel box ${publishFlags}`)
  await install(w, build, { shop: 3, box: 1 })
  add('later answers', await answers(w))
  add('persistent files', fs.readdirSync(w.path('shop/persist/media')))
  // The other scenarios cover the commands whose output depends on timing.
  const isSteady = /^ota-(?:node setup|publish) (?!.*warning$)/
  const output = Object.entries(w.seen.contract()).filter(([subject]) => isSteady.test(subject))
  return { ...Object.fromEntries(output), ...seen.contract() }
}

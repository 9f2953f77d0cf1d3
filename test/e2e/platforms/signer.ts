/** A signer on another system publishes a service, which a node on this machine runs. */
import assert from 'node:assert/strict'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { stop } from '../../demo/processes.ts'
import { noise, writeTree } from '../../support/core/artifact/trees.ts'
import type { Shell } from '../install/shell.ts'
import { bin, until, withKey, type ForeignNode } from './foreign-node.ts'

export interface Machines {
  readonly foreign: ForeignNode
  readonly linux: Shell
  readonly log: (text: string) => void
}

const nodePlatform = ['--platform', `${process.platform}-${process.arch}`]

/** The flags of `init` for a network on loopback. */
export function networkFlags(name: string, port: number): readonly string[] {
  const address = `--bootstrap none --host 127.0.0.1 --port ${port}`
  return `--name ${name} --solo --slots 9 --memory 64MiB ${address}`.split(' ')
}

/** Starts through a script. Its data is large enough for patches to be made in a child process. */
export async function writeService(folder: string, version: number): Promise<string> {
  const otaJson = {
    ota: 1,
    name: 'site',
    version: `${version}.0.0`,
    start: ['./bin/start'],
    listen: [{ name: 'http', default: '127.0.0.1:8080' }],
    health: { probe: { http: 'http:/' } },
    handover: { class: 'overlap', proxy: 'bytes', warm: 2, observe: 2 },
    shadow: { policy: 'off' },
    state: { class: 'none' }
  }
  return await writeTree(folder, {
    'ota.json': JSON.stringify(otaJson),
    'bin/start': { exec: '#!/bin/sh\nexec node server.cjs\n' },
    'server.cjs': `require('node:http')
      .createServer((_, response) => response.end('version ${version}'))
      .listen(process.env.PORT, '127.0.0.1')`,
    'data/größe.bin': noise(600_000),
    empty: null
  })
}

async function untilServed(version: number): Promise<void> {
  await until(`the node to serve version ${version}`, async () => {
    const response = await fetch('http://127.0.0.1:8080').catch(() => null)
    return (await response?.text()) === `version ${version}`
  })
}

async function checkSamePack({ foreign, linux }: Machines, site: string): Promise<void> {
  const flags = ['--no-patches', ...nodePlatform, '-o']
  await foreign.publish('pack', foreign.emulator.path(site), ...flags, 'foreign.pack')
  await linux.run('ota-publish', 'pack', site, ...flags, 'linux.pack')
  const [theirs, ours] = ['foreign.pack', 'linux.pack'].map((name) => ({
    ...(JSON.parse(readFileSync(join(linux.folder, name), 'utf8')) as object),
    folder: ''
  }))
  assert.deepEqual(theirs, ours)
}

const apiScript = `import { createPublisher } from 'upswell/publish'
const publisher = createPublisher()
const passphrase = 'a test passphrase'
const pack = await publisher.pack(process.argv[2], { platform: process.argv[3] })
const request = await publisher.propose(pack, { plan: 'fast' })
const signature = await publisher.sign(request, { passphrase })
await publisher.commit(request, [signature])
`

export async function runSigner(machines: Machines): Promise<void> {
  const { foreign, linux, log } = machines
  const site = await writeService(join(linux.folder, 'my site'), 1)
  const sitePath = foreign.emulator.path(site)
  const release = ['release', sitePath, '--plan', 'fast', ...nodePlatform, ...withKey]
  await foreign.publish('init', ...networkFlags('demo', 49_911), ...withKey)
  await checkSamePack(machines, site)
  log('created a key; the pack equals that of Linux')

  await linux.start('node', 'ota-node', 'run', '--home', 'node', '--invite', 'demo.invite')
  await foreign.publish(...release, '--wait')
  await untilServed(1)
  log('the node runs version 1')

  // A script that must not be executable, which only this list can express on Windows.
  await writeTree(site, { '.otaexec': '/bin/\r\n', 'sourced.sh': '#!/bin/sh\n' })
  await writeService(site, 2)
  await checkSamePack(machines, site)
  const seeder = await foreign.serve(/seeding/i, bin('ota-publish'), 'seed')
  await foreign.publish(...release, '--wait')
  await untilServed(2)
  log('the node runs version 2, released beside a running seed')

  await writeService(site, 3)
  writeFileSync(join(linux.folder, 'api.mjs'), apiScript)
  await foreign.run(['api.mjs', sitePath, ...nodePlatform.slice(1)])
  await untilServed(3)
  await stop(seeder.child, 10_000)
  log('the node runs version 3, from upswell/publish')

  rmSync(site, { recursive: true })
  await foreign.publish('rollback', '--to', '2.0.0', '--wait', ...withKey)
  await untilServed(2)
  log('rolled back with the files from the store')

  const bundle = join(linux.folder, 'all.bundle')
  await foreign.publish('export', '-o', foreign.emulator.path(bundle))
  await linux.run('ota-node', 'import', bundle, '--home', 'node')
  const address = /http:\/\/\S+/
  const dashboard = await foreign.serve(address, bin('ota-publish'), 'dashboard')
  const url = address.exec(dashboard.output())?.[0] ?? ''
  assert.match(await (await fetch(url)).text(), /<title>/)
  await until('the dashboard to show the release', async () =>
    (await (await fetch(new URL('/metrics', url))).text()).includes('2.0.0')
  )
  log('exported a bundle; the dashboard shows the fleet')
}

import assert from 'node:assert/strict'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { VERSION } from '../../../lib/core/base/package-version.ts'
import type { NodeStatus } from '../../../lib/daemon/status/node-status.ts'
import { stop } from '../../demo/processes.ts'
import type { CaseContext } from '../install/matrix.ts'
import { arm64Debian, downloads, run } from './debian.ts'
import { Container, EmulatedMachine, type Machine } from './machine.ts'
import { ask, Site, untilServed, withoutDowntime } from './site.ts'

export interface Packages {
  readonly deb: string
  readonly archive: string
  readonly arm64Archive: string
  /** The unpacked x64 archive. */
  readonly unpacked: string
}

const home = '/var/lib/upswell/demo'
const nextVersion = '99.0.0'
const isIdle = ({ state, running }: NodeStatus): boolean => state === 'idle' && running !== null
const isNew = (now: NodeStatus): boolean => now.daemon === nextVersion && isIdle(now)

/** Turns an unpacked package into one of another version. */
function setVersion(tree: string, version: string): void {
  const bundles = ['bin/ota-node.bundle.mjs', 'bin/ota-publish.bundle.mjs']
  for (const name of ['lib/core/base/package-version.js', ...bundles]) {
    const file = join(tree, 'dist', name)
    // A bundle can continue a string on the next line.
    const code = fs.readFileSync(file, 'utf8').replaceAll('\\\n', '')
    const constant = new RegExp(`(?<=\\bVERSION\\s*=\\s*.)${VERSION}`)
    assert.match(code, constant, `${name} has no version to replace`)
    fs.writeFileSync(file, code.replace(constant, version))
  }
}

async function checkDoctor(machine: Machine, command: string): Promise<void> {
  const report = await machine.sh(command)
  for (const check of ['addons', 'packages', 'jail-node']) {
    assert.match(report, new RegExp(`^ok +${check} `, 'm'))
  }
}

/** `upgrade` must replace the daemon and nothing else. */
async function checkUpgrade(machine: Machine, status: string, upgrade: string): Promise<string> {
  const before = await machine.untilStatus(status, 'an idle node', isIdle)
  const app = await ask()
  const requests = await withoutDowntime(async () => {
    await machine.sh(upgrade)
    const after = await machine.untilStatus(status, 'the new daemon', isNew)
    assert.equal(after.pids.launcher, before.pids.launcher)
  })
  assert.deepEqual(await ask(), app)
  return requests
}

export async function debScenario(context: CaseContext, packages: Packages): Promise<void> {
  const { folder, log } = context
  fs.copyFileSync(packages.deb, join(folder, 'upswell.deb'))
  run('dpkg-deb', ['--raw-extract', 'upswell.deb', 'next'], folder)
  setVersion(join(folder, 'next/usr/lib/upswell'), nextVersion)
  run('sed', ['-i', `s/^Version: .*/Version: ${nextVersion}/`, 'next/DEBIAN/control'], folder)
  run('dpkg-deb', ['-Znone', '--build', 'next', 'next.deb'], folder)
  const [machine, site] = [new Container(context), new Site(context, packages.unpacked)]
  await machine.use(async () => {
    assert.equal(await machine.sh('command -v node || echo none'), 'none')
    await site.publishFirst(async () => {
      await machine.sh('apt install --yes ./upswell.deb')
      log(await machine.sh('ota-node setup demo.invite'))
      assert.equal((await ask())?.node, '/usr/lib/upswell/runtime/bin/node')
      await checkDoctor(machine, 'ota-node doctor')
    })
    log(`a release: ${await withoutDowntime(async () => await site.release(2))}`)

    await machine.shutDown()
    assert.equal(await ask(), null)
    await machine.boot()
    await untilServed(2)
    log('the app is back after a reboot')

    const upgrade = 'apt install --yes ./next.deb'
    log(`a package upgrade: ${await checkUpgrade(machine, 'ota-node status', upgrade)}`)
    await machine.sh('cp -r /usr/lib/upswell/runtime/*/ /usr/local')
    assert.equal((await site.release(3)).node, '/usr/local/bin/node')
    log("the new daemon installs a release, which runs on the machine's Node once there is one")

    await machine.sh('apt purge --yes upswell')
    assert.equal(await ask(), null)
    await machine.sh(`test ! -e /usr/lib/upswell; test -s ${home}/current`)
    await machine.shutDown()
    await machine.boot()
    const state = await machine.sh('systemctl show --value --property ActiveState ota-node@demo')
    assert.equal(state, 'inactive')
    await machine.sh(upgrade)
    await untilServed(3)
    log('purging keeps the home, and installing again resumes the app')
  })
}

/** Publishes the unpacked package as a daemon release, and has the node follow that network. */
async function selfUpdate({ shell }: Site, machine: Machine, unpacked: string): Promise<void> {
  const tree = join(shell.folder, 'daemon')
  fs.mkdirSync(tree)
  run('cp', ['-a', 'dist', 'node_modules', 'package.json', tree], unpacked)
  setVersion(tree, '98.0.0')
  const otaJson = {
    ota: 1,
    name: 'ota-node',
    version: '98.0.0',
    start: ['node', 'dist/bin/ota-node.js'],
    health: { probe: { alive: 0.1 } },
    handover: { warm: 0, observe: 1 },
    state: { class: 'none' }
  }
  fs.writeFileSync(join(tree, 'ota.json'), JSON.stringify(otaJson))
  const own = ['--home', 'daemon-publisher']
  const init = '--name daemon --solo --open --memory 64MiB --bootstrap none'.split(' ')
  const lines = await shell.withKey('init', ...init, ...own)
  const network = lines.map(({ data }) => data?.['join']).find((text) => typeof text === 'string')
  await shell.withKey('release', tree, '--plan', 'fast', '--alone', '--no-patches', ...own)
  await shell.run('ota-publish', 'export', '-o', 'daemon.bundle', ...own)
  await machine.sh(`printf '[self]\\nnetwork = "%s"\\n' '${network}' >> ${home}/ota-node.toml
    systemctl restart ota-node@demo`)
  const status = '/opt/upswell/bin/ota-node status'
  await machine.untilStatus(status, 'self-update to start', ({ self }) => self?.state === 'idle')
  await machine.sh(`/opt/upswell/bin/ota-node import daemon.bundle --home ${home}/self`)
  await machine.untilStatus(
    status,
    'the published daemon',
    ({ daemon, self }) => daemon === '98.0.0' && self?.state === 'idle'
  )
}

/** As on RHEL 9, the system has the libstdc++ of GCC 11 and no libatomic. */
export async function archiveScenario(context: CaseContext, packages: Packages): Promise<void> {
  const { folder, log } = context
  const [machine, site] = [new Container(context), new Site(context, packages.unpacked)]
  const libraries = 'usr/lib/x86_64-linux-gnu'
  const gcc11 = join(downloads(), 'gcc-11', libraries, 'debug/libstdc++.so.6')
  fs.copyFileSync(gcc11, join(folder, 'libstdc++.so.6'))
  fs.copyFileSync(process.execPath, join(folder, 'plain-node'))
  run('cp', ['-a', packages.unpacked, folder])
  setVersion(join(folder, 'upswell'), nextVersion)
  run('tar', ['-cf', 'next.tar', 'upswell'], folder)
  run('tar', ['-xf', packages.archive, '-C', join(machine.root, 'opt')])
  const program = '/opt/upswell/bin/ota-node'
  await machine.use(async () => {
    await machine.sh(`apt install --yes iproute2
      rm /${libraries}/libstdc++.so.6*; cp libstdc++.so.6 /${libraries}; ldconfig
      test ! -e /${libraries}/libatomic.so.1`)
    const load = `LD_PRELOAD=/opt/upswell/runtime/lib/libatomic.so.1 \\
      ./plain-node -e 'require("/opt/upswell/node_modules/rocksdb-native")'`
    await assert.rejects(machine.sh(load), /GLIBCXX_3\.4\.30' not found/)
    log('the addons do not load with the libstdc++ of this system')

    await site.publishFirst(async () => {
      log(await machine.sh(`${program} setup demo.invite`))
      assert.equal((await ask())?.node, '/opt/upswell/runtime/bin/node')
      await checkDoctor(machine, `${program} doctor`)
    })
    log(`a release: ${await withoutDowntime(async () => await site.release(2))}`)
    const upgrade = "tar -xf next.tar -C /opt --recursive-unlink; systemctl reload 'ota-node@*'"
    log(`a newer archive: ${await checkUpgrade(machine, `${program} status`, upgrade)}`)
    await selfUpdate(site, machine, packages.unpacked)
    log('the daemon has updated itself')
  })
}

export async function arm64Scenario(context: CaseContext, packages: Packages): Promise<void> {
  const { folder, log } = context
  const [machine, site] = [new EmulatedMachine(context), new Site(context, packages.unpacked)]
  run('tar', ['-xf', packages.arm64Archive], folder)
  const program = 'upswell/bin/ota-node'
  await machine.use(arm64Debian(), async () => {
    assert.match(await machine.sh(`${program} --version`), new RegExp(VERSION))
    const nodes: ReturnType<EmulatedMachine['start']>[] = []
    try {
      await site.publishFirst(async () => {
        nodes.push(machine.start(`${program} run --home node --invite demo.invite`))
        assert.equal((await untilServed(1)).arch, 'arm64')
        await machine.untilStatus(`${program} status --home node`, 'the first install', isIdle)
        log('the app runs on the bundled Node')
        await checkDoctor(machine, `${program} doctor --home node`)
      })
      log('doctor passes')
      log(`a release: ${await withoutDowntime(async () => await site.release(2))}`)
    } finally {
      for (const node of nodes) await stop(node, 60_000)
    }
  })
}

// Runs the packed package with Node for Windows under Wine, and with Node for arm64 under QEMU.
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { namesFlag, readFlags } from '../../support/flags.ts'
import { installPacked } from '../../support/package/install-packed.ts'
import { matrixFlags, runMatrix, select, usageError, type Case } from '../install/matrix.ts'
import { Shell } from '../install/shell.ts'
import { arm64Debian, foreignNode, installPrograms } from '../machines/debian.ts'
import { bin, ForeignNode, withKey, type Emulator } from './foreign-node.ts'
import { runDataRelease, runSubscriber, runUpdater, startPublisher } from './library.ts'
import { networkFlags, runSigner, writeService, type Machines } from './signer.ts'

const caseNames = ['windows-signer', 'windows-library', 'arm64']
const { values: flags } = readFlags({
  options: {
    case: namesFlag(caseNames),
    'windows-node': { type: 'string', default: '' },
    'arm64-node': { type: 'string', default: '' },
    wine: { type: 'string', default: 'wine' },
    wineserver: { type: 'string', default: 'wineserver' },
    qemu: { type: 'string', default: 'qemu-aarch64-static' },
    sysroot: { type: 'string', default: '' },
    keep: matrixFlags.keep
  }
})

function nodeBinary(flag: 'windows-node' | 'arm64-node'): string {
  const platform = flag === 'arm64-node' ? 'linux-aarch64' : 'win-64'
  const path = flags[flag] === '' ? foreignNode(platform) : resolve(flags[flag])
  if (!existsSync(path)) usageError(`--${flag} must name a Node binary; or select a --case`)
  return path
}

function program(flag: 'wine' | 'wineserver' | 'qemu'): string {
  const name = flags[flag].includes('/') ? resolve(flags[flag]) : flags[flag]
  if (spawnSync(name, ['--version']).status !== 0) usageError(`--${flag}: ${name} cannot be run`)
  return name
}

function foreignCase(
  name: string,
  open: (folder: string) => Emulator & { readonly close?: () => void },
  scenario: (machines: Machines) => Promise<void>
): Case {
  return {
    name,
    async run({ folder, signal, log }) {
      log(`installed by ${installPacked(folder)}`)
      const emulator = open(folder)
      const foreign = new ForeignNode(emulator, folder, signal)
      const linux = new Shell({ folder, bin: join(folder, 'node_modules/.bin'), signal })
      try {
        log(
          (
            await foreign.run(['-p', '`${process.platform}-${process.arch} ${process.version}`'])
          ).trim()
        )
        await scenario({ foreign, linux, log })
      } finally {
        await Promise.all([foreign.close(), linux.close()])
        emulator.close?.()
      }
    }
  }
}

function windowsPath(path: string): string {
  return `Z:${path.replaceAll('/', '\\')}`
}

function windowsCase(name: string, scenario: (machines: Machines) => Promise<void>): Case {
  const [wine, server] = [program('wine'), program('wineserver')]
  const command = [wine, nodeBinary('windows-node')] as const
  const open = (folder: string) => {
    const env = {
      WINEPREFIX: join(folder, 'wine'),
      WINEPATH: windowsPath(dirname(command[1])),
      WINEDEBUG: '-all',
      // Neither offers to download components nor waits in a debugger after a crash.
      WINEDLLOVERRIDES: 'mscoree,mshtml,winedbg.exe,winemenubuilder.exe=',
      LANG: 'C.UTF-8'
    }
    const options = { env: { ...process.env, ...env }, stdio: 'ignore' } as const
    // Node refuses to start on the Windows version that Wine reports by default.
    execFileSync(wine, ['winecfg', '-v', 'win10'], options)
    const close = (): void => void spawnSync(server, ['--kill'], options)
    return { command, env, path: windowsPath, close }
  }
  return foreignCase(name, open, scenario)
}

async function windowsSigner(machines: Machines): Promise<void> {
  const refusal = await machines.foreign.run([bin('ota-node'), 'run'], 11)
  assert.match(refusal, /ota-node works only on Linux, not on Windows/)
  await runSigner(machines)
}

async function windowsLibrary(machines: Machines): Promise<void> {
  await startPublisher(machines)
  await runSubscriber(machines)
  await runUpdater(machines)
  await runDataRelease(machines)
}

async function arm64(machines: Machines): Promise<void> {
  const { foreign, linux, log } = machines
  const addons =
    'sodium-native udx-native rocksdb-native quickbit-native simdle-native fs-native-extensions'
  await foreign.run(
    addons
      .split(' ')
      .flatMap((name) => ['-r', name])
      .concat('-e', '0')
  )
  log('the addons load')
  await startPublisher(machines)
  await runSubscriber(machines)
  await writeService(join(linux.folder, 'site'), 1)
  const home = ['--home', 'arm']
  await foreign.publish('init', ...networkFlags('arm', 49_911), ...home, ...withKey)
  await linux.start('node', 'ota-node', 'run', '--home', 'node', '--invite', 'arm.invite')
  await foreign.publish(
    'release',
    'site',
    '--plan',
    'fast',
    '--platform',
    'any',
    '--wait',
    ...home,
    ...withKey
  )
  assert.equal(await (await fetch('http://127.0.0.1:8080')).text(), 'version 1')
  log('published a release that a node runs')
}

function toCase(name: string): Case {
  if (name === 'windows-signer') return windowsCase(name, windowsSigner)
  if (name === 'windows-library') return windowsCase(name, windowsLibrary)
  if (flags.qemu === 'qemu-aarch64-static') installPrograms({ [flags.qemu]: 'qemu-user-static' })
  const command = [
    program('qemu'),
    '-L',
    flags.sysroot || arm64Debian(),
    nodeBinary('arm64-node')
  ] as const
  return foreignCase(name, () => ({ command, env: {}, path: (path) => path }), arm64)
}

const cases = select(flags.case, caseNames).map(toCase)
if (process.env['UPSWELL_TEST_NAMESPACE'] === undefined) {
  const user = process.getuid?.() === 0 ? [] : ['--map-root-user']
  const inside = ['sh', '-ec', 'ip link set lo up; exec "$@"', 'sh', ...process.argv]
  const env = {
    ...process.env,
    PATH: `${process.env['PATH']}:/usr/sbin`,
    UPSWELL_TEST_NAMESPACE: '1'
  }
  process.exitCode =
    spawnSync('unshare', ['--net', ...user, ...inside], { env, stdio: 'inherit' }).status ?? 1
} else {
  assert.deepEqual(Object.keys(networkInterfaces()), ['lo'])
  // The cases use the same ports.
  await runMatrix(cases, { concurrency: '1', keep: flags.keep })
}

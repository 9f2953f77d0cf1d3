// Host faults of file systems and permissions. These need root.
import { execFileSync } from 'node:child_process'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { attemptUpgrade, expectHostFault, idle, shell } from '../../support/host/faulty-host.ts'
import { skipTest } from '../../support/skip.ts'

const timeout = 180_000
const write = (path: string) => shell(`cp ota.json ${path}/copy && ${idle}`)

function mountDisk(t: TestContext, path: string, options: string): void {
  mkdirSync(path, { recursive: true })
  execFileSync('mount', ['-t', 'tmpfs', '-o', `mode=700,${options}`, 'tmpfs', path], {
    stdio: 'ignore'
  })
  t.teardown(() => execFileSync('umount', ['-l', path]), { order: 20 })
}

function remount(path: string, option: string): void {
  execFileSync('mount', ['-o', `remount,${option}`, path])
}

test('noexec, read-only and full file systems are host faults', { timeout }, async (t) => {
  const folder = await t.tmp()
  const [readOnly, full] = [join(folder, 'read-only'), join(folder, 'full')]
  try {
    mountDisk(t, readOnly, 'ro')
  } catch {
    return skipTest(t, 'no file system can be mounted here')
  }
  mountDisk(t, full, 'size=64k')
  writeFileSync(join(full, 'filler'), new Uint8Array(65_536))
  const homes = { noexec: '', state: '' }
  await Promise.all([
    expectHostFault(
      t,
      { ota: { start: write(readOnly) } },
      { reason: 'denied', text: 'read-only file system', repair: () => remount(readOnly, 'rw') }
    ),
    expectHostFault(
      t,
      { ota: { start: write(full) } },
      { reason: 'disk', text: 'is full', repair: () => rmSync(join(full, 'filler')) }
    ),
    expectHostFault(
      t,
      {
        ota: { start: shell(`touch $OTA_STATE_DIR/x 2>&- && ${idle}`) },
        onHome: (path) => mountDisk(t, (homes.state = join(path, 'state')), 'size=200m'),
        onInstalled: () => remount(homes.state, 'ro')
      },
      { reason: 'denied', text: 'read-only file system', repair: () => remount(homes.state, 'rw') }
    ),
    expectHostFault(
      t,
      {
        ota: { start: ['./run'] },
        files: { run: `#!/bin/sh\n${idle}\n` },
        onHome: (path) => mountDisk(t, (homes.noexec = path), 'size=200m,noexec')
      },
      { reason: 'denied', text: 'noexec', repair: () => remount(homes.noexec, 'exec') }
    )
  ])
  const filling = await attemptUpgrade(t, {
    ota: {
      start: shell('sleep 1; cat /dev/zero >$OTA_STATE_DIR/log'),
      health: { probe: { alive: 60 } }
    },
    onHome: (path) => mountDisk(t, join(path, 'state'), 'size=80m')
  })
  t.is(filling.blame, 'own exit', 'a release that fills the disk itself is blamed')
})

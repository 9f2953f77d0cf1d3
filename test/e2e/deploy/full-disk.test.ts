// S75 for the launcher: the app keeps running and restarting on a full disk.
import { execFileSync } from 'node:child_process'
import { closeSync, mkdirSync, openSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import { runningPid } from '../../../lib/host/launcher/process/pid-files.ts'
import { httpGet } from '../../support/host/http-load.ts'
import { skipTest } from '../../support/skip.ts'
import { launch, openDaemon } from '../../support/host/test-host.ts'

const daemon = [process.execPath, '-e', 'setInterval(() => {}, 60000)']
const backoff = { leastMs: 50, mostMs: 100 }

/** A home on a small disk of its own; null where none can be mounted. */
function smallDisk(t: TestContext, folder: string): string | null {
  const home = join(folder, 'home')
  mkdirSync(home, { mode: 0o700 })
  const mountArgs = ['-t', 'tmpfs', '-o', 'size=80m,mode=700', 'tmpfs', home]
  try {
    execFileSync('mount', mountArgs, { stdio: 'ignore' })
  } catch {
    skipTest(t, 'no file system can be mounted here')
    return null
  }
  t.teardown(() => execFileSync('umount', ['-l', home]), { order: 20 })
  return home
}

/** Fills the disk and keeps consuming any space that is freed. */
function fillUp(t: TestContext, home: string): void {
  const file = openSync(join(home, 'filler'), 'a')
  const fill = (size: number): void => {
    try {
      for (;;) if (writeSync(file, new Uint8Array(size)) < size) return
    } catch (error) {
      if (!(error instanceof Error && 'code' in error && error.code === 'ENOSPC')) throw error
    }
  }
  fill(1_048_576)
  const timer = setInterval(() => fill(4_096), 1)
  t.teardown(
    () => {
      clearInterval(timer)
      closeSync(file)
    },
    { order: 15 }
  )
}

async function otherPid(home: string, name: string, before: number | null): Promise<number> {
  for (;;) {
    const pid = runningPid(join(home, 'run', 'pids'), name)
    if (pid !== null && pid !== before) return pid
    await sleep(20)
  }
}

test('S75 a full disk ends neither launcher nor app', { timeout: 180_000 }, async (t) => {
  const home = smallDisk(t, await t.tmp())
  if (home === null) return
  const launcher = await launch(t, home, { daemon, backoff })
  const first = await openDaemon(t, home)
  await first.install('good')
  const { listens, slots, routed } = await first.deployer.view()
  const port = Number(listens['http']?.split(':').at(-1))
  const pid = slots[routed ?? 'a']?.pid ?? 0
  const starts = (await first.deployer.view()).daemonStarts
  fillUp(t, home)

  process.kill(await otherPid(home, 'daemon', null), 'SIGKILL')
  while ((await first.deployer.view()).daemonStarts === starts) await sleep(20)
  t.is(await httpGet(port), 'good', 'the daemon restarts without a pid file')
  process.kill(pid, 'SIGKILL')
  for (;;) {
    const now = (await first.deployer.view()).slots[routed ?? 'a']
    if (now?.status === 'up' && now.pid !== pid) break
    await sleep(20)
  }
  t.is(await httpGet(port), 'good', 'the app restarts too')
  await first.close()
  await launcher.stop()

  await launch(t, home, { daemon, backoff })
  const second = await openDaemon(t, home)
  await second.until((state) => state.slots[state.live]?.status === 'healthy')
  await second.deployer.idle()
  const after = await second.deployer.view()
  t.is(
    await httpGet(Number(after.listens['http']?.split(':').at(-1))),
    'good',
    'unchanged after a restart'
  )
})

// One node's disk is full when a release arrives. The other nodes upgrade, and it follows without a
// restart once space is freed.
import test, { type TestContext } from 'brittle'
import { execFileSync } from 'node:child_process'
import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { MIB, MINUTE } from '../../../lib/core/base/units.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import type { Member } from '../../demo/fleet.ts'
import {
  installFirst,
  isSettled,
  writeAppRelease,
  createTestFleet,
  plan,
  runs,
  seed,
  until,
  type TestFleet
} from '../../support/fleet/test-fleet.ts'
import { skipTest } from '../../support/skip.ts'

/** Mounts a tmpfs over a node's home. Returns false if mounting is not possible. */
async function mountTmpfs(t: TestContext, { fleet }: TestFleet, member: Member): Promise<boolean> {
  const { home } = member
  const config = await readFile(join(home, 'ota-node.toml'))
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=200m,mode=711', 'tmpfs', home], {
      stdio: 'ignore'
    })
  } catch {
    return false
  }
  const unmount = (): void => {
    execFileSync('umount', ['-l', home])
  }
  process.prependOnceListener('exit', unmount)
  t.teardown(
    async () => {
      await fleet.stopOne(member)
      process.off('exit', unmount)
      unmount()
    },
    { order: 8 }
  )
  await writeFile(join(home, 'ota-node.toml'), config)
  return true
}

async function fill(member: Member, leaveBytes: number): Promise<string> {
  const file = join(member.home, 'filler')
  const free = await realDisk().freeBytes(member.home)
  await writeFile(file, new Uint8Array(free - leaveBytes))
  return file
}

test(
  'S75 a node with a full disk reports it, keeps serving, and upgrades once space is freed',
  { timeout: 240_000 },
  async (t) => {
    const testbed = await createTestFleet(t, 3)
    const { ceremony, fleet } = testbed
    const [first, second] = [
      await writeAppRelease(testbed, '1.0.0'),
      await writeAppRelease(testbed, '2.0.0')
    ]
    const fullNode = fleet.members[0]!
    const rest = fleet.members.slice(1)
    if (!(await mountTmpfs(t, testbed, fullNode))) {
      skipTest(t, 'cannot mount a tmpfs')
      return
    }
    const offsetFile = join(testbed.root, 'ahead')
    await writeFile(offsetFile, '0')
    const preload = new URL('./clock-offset.js', import.meta.url).href
    const env = { NODE_OPTIONS: `--import ${preload}`, OTA_TEST_AHEAD: offsetFile }
    await installFirst(testbed, first, rest)
    fleet.start(fullNode, env)
    await until(fleet, 'first install', () => isSettled(first)(fullNode))
    const { daemon } = fullNode.status!.pids
    const app = fullNode.status!.app!.pid

    const filler = await fill(fullNode, 20 * MIB)
    await ceremony.release(second, { plan, seeds: 2 })
    seed(testbed)
    const isQuarantined = (): boolean =>
      fullNode.status?.quarantine.some(({ why }) => why === 'host') === true
    await until(fleet, 'the full-disk report', isQuarantined, 120_000)
    await until(fleet, 'the upgrade of the other nodes', () => rest.every(runs(second)), 120_000)
    t.ok(isSettled(first)(fullNode), 'the old version still runs')
    t.is(fullNode.status?.app?.pid, app)
    t.is(fullNode.status?.quarantine[0]?.code, 'NO_SPACE', 'status gives the cause')

    await rm(filler)
    await writeFile(offsetFile, String(31 * MINUTE))
    await until(fleet, 'the retried upgrade', () => isSettled(second)(fullNode), 120_000)
    t.is(fullNode.status?.pids.daemon, daemon, 'in the same process')
    t.is(fullNode.status?.app?.restarts, 0)
  }
)

import { randomBytes } from 'node:crypto'
import * as fs from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { MIB } from '../../../lib/core/base/units.ts'
import { stop } from '../../demo/processes.ts'
import {
  createTestFleet,
  installFirst,
  isSettled,
  loggedEvents,
  plan,
  runNodeCommand,
  seed,
  until,
  writeAppRelease
} from '../../support/fleet/test-fleet.ts'

test(
  'a node repairs an edited release after the seeder has left',
  { timeout: 300_000 },
  async (t) => {
    const testbed = await createTestFleet(t, 1)
    const { fleet, ceremony } = testbed
    const [member] = fleet.members
    if (member === undefined) throw new Error('no node')
    const model = randomBytes(6 * MIB)
    const build = async (label: string) => {
      const shipped = await writeAppRelease(testbed, label)
      fs.writeFileSync(join(shipped.folder, 'model.bin'), model)
      fs.writeFileSync(join(shipped.folder, 'settings.txt'), 'shipped')
      return shipped
    }
    await installFirst(testbed, await build('1.0.0'))
    const second = await build('2.0.0')
    const release = await ceremony.release(second, { plan, seeds: 0 })
    const seeder = seed(testbed)
    t.teardown(() => stop(seeder, 8_000))
    const hasLogged = async (event: string): Promise<boolean> =>
      (await loggedEvents(member, event)).some((facts) => facts['release'] === release)
    await until(fleet, 'the upgrade', () => isSettled(second)(member))
    await until(fleet, 'its own copy beside the seeder', () => hasLogged('seeding'), 20_000)

    const settings = join(member.home, 'release', 'settings.txt')
    fs.chmodSync(settings, 0o644)
    fs.writeFileSync(settings, 'edited')
    await stop(seeder, 8_000)
    await runNodeCommand(member, 'restart')
    await until(fleet, 'the repair', () => hasLogged('tree-repaired'), 60_000)
    t.is(fs.readFileSync(settings, 'utf8'), 'shipped')
    const rescued = join(member.home, 'rescued', release.slice(0, 8), 'settings.txt')
    t.is(fs.readFileSync(rescued, 'utf8'), 'edited')
  }
)

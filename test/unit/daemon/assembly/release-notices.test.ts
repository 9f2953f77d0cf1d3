// `hooks.available` runs once for each new release.
import test, { type TestContext } from 'brittle'
import { Authority } from '../../../../lib/core/authority/authority.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { formatJoin } from '../../../../lib/core/trust/join-string.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import {
  ReleaseNotices,
  type ReleaseNoticesDeps
} from '../../../../lib/daemon/assembly/release-notices.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { MemoryDisk } from '../../../support/core/memory-disk.ts'
import * as build from '../../../support/core/statements.ts'

const network = build.foundNetwork()

async function setup(t: TestContext) {
  const [disk, clock] = [new MemoryDisk(), new DrivenClock()]
  const authority = await Authority.open(disk, noop, {
    folder: 'home/statements',
    join: formatJoin(network.id, { version: 1, id: network.id }),
    nowMs: () => build.testNowMs
  })
  await authority.intake(build.wire(network.first), 'test')
  const world = {
    clock,
    calls: [] as Record<string, string>[],
    running: null as string | null,
    answer: (async () => ({ tag: 'done' })) as ReleaseNoticesDeps['runHook'],
    labels: () => world.calls.map((env) => env['OTA_LABEL']).join(),
    async release(seq: number, channel = 'stable') {
      const fields = { seq, channel, label: `r${seq}`, notes: `fixes\nnumber ${seq}` }
      const statement = build.signRelease(network.id, build.makeRelease(network.id, fields))
      await authority.intake(build.wire(statement), 'test')
      return toZ32(build.idOfStatement(statement))
    },
    start() {
      const notices = new ReleaseNotices({
        clock,
        disk,
        authority,
        home: 'home',
        channel: 'stable',
        runs: () => world.running,
        runHook: (env, signal) => (world.calls.push(env), world.answer(env, signal))
      })
      t.teardown(() => notices.close())
      return notices
    }
  }
  world.running = await world.release(1)
  return world
}

test('each newer release of the channel is told once, also across a restart', async (t) => {
  const world = await setup(t)
  const notices = world.start()
  await world.release(3)
  const second = await world.release(2)
  await world.release(4, 'beta')
  await world.clock.drive(5 * SECOND)
  t.alike(world.calls[0], {
    OTA_RELEASE: second,
    OTA_FROM_RELEASE: world.running,
    OTA_CHANNEL: 'stable',
    OTA_LABEL: 'r2',
    OTA_NOTES: 'fixes\nnumber 2'
  })
  await notices.close()
  await world.release(5)
  world.start()
  await world.clock.drive(5 * MINUTE)
  t.is(world.labels(), 'r2,r3,r5')
})

test('a node without an app is told only of the newest release', async (t) => {
  const world = await setup(t)
  world.running = null
  await world.release(2)
  world.start()
  await world.clock.drive(5 * SECOND)
  t.is(world.labels(), 'r2')
})

test('a retry code repeats the notice after a minute, and a failure does not', async (t) => {
  const world = await setup(t)
  world.start()
  world.answer = async () => ({ tag: 'retry' })
  await world.release(2)
  await world.clock.drive(30 * SECOND)
  world.answer = async () => ({ tag: 'failed', number: null, text: 'exited with code 1' })
  await world.release(3)
  await world.clock.drive(10 * MINUTE)
  t.is(world.labels(), 'r2,r3,r2')
})

test('a notice that a shutdown interrupts is repeated', async (t) => {
  const world = await setup(t)
  const notices = world.start()
  const { answer } = world
  world.answer = (_, signal) =>
    new Promise((resolve) =>
      signal.addEventListener('abort', () => resolve({ tag: 'failed', number: null, text: '' }))
    )
  await world.release(2)
  await world.clock.drive(5 * SECOND)
  await notices.close()
  world.answer = answer
  world.start()
  await world.clock.drive(5 * SECOND)
  t.is(world.labels(), 'r2,r2')
})

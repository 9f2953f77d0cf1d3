// Races in an app slot when a daemon dies during a launcher request and another takes over.
import { EventEmitter, once } from 'node:events'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import type { LauncherEventDraft, SpawnOrder } from '../../../../lib/host/launcher/types.ts'
import { AppSlot, type SlotOptions } from '../../../../lib/host/launcher/slot.ts'
import { RouteMemory } from '../../../../lib/host/launcher/measure/route-memory.ts'
import { openRig } from '../../../support/host/launcher-rig.ts'

const idleScript = 'setInterval(() => {}, 60000)'

function orderOf(release: string, script: string): SpawnOrder {
  const argv = [process.execPath, '-e', script]
  const env = { PATH: process.env['PATH'] ?? '' }
  return { release, gen: '0-1', argv, env, cwd: '/', ports: [], signal: 'SIGTERM' }
}

/** A promise that the test resolves by hand. */
function latch(): { readonly opened: Promise<void>; readonly open: () => void } {
  const emitter = new EventEmitter()
  const opened = once(emitter, 'open').then(() => undefined)
  return { opened, open: () => void emitter.emit('open') }
}

/** A standalone slot and the events it has emitted. */
async function createSlot(
  t: TestContext,
  overrides: Partial<SlotOptions>
): Promise<{ slot: AppSlot; news: LauncherEventDraft[] }> {
  const events: LauncherEventDraft[] = []
  const slot = new AppSlot({
    routes: new RouteMemory(),
    name: 'a',
    pids: join(await t.tmp(), 'pids'),
    output: () => undefined,
    emit: (event) => void events.push(event),
    incarnation: { raise: () => 1, last: () => 0 },
    socket: () => undefined,
    confine: async () => await Promise.resolve((argv: readonly string[]) => ({ argv })),
    drain: async () => await Promise.resolve(0),
    sweep: async () => await Promise.resolve(),
    oom: async () => await Promise.resolve(null),
    onExit: () => false,
    ...overrides
  })
  t.teardown(async () => await slot.end({ drain: null, graceMs: 1_000 }))
  return { slot, news: events }
}

test('a slot is occupied as soon as a start begins', async (t) => {
  const prepared = latch()
  const { slot } = await createSlot(t, {
    confine: async () => {
      await prepared.opened
      return (argv) => ({ argv })
    }
  })
  const started = slot.start(orderOf('r', idleScript), false)
  t.alike([slot.view()?.status, slot.isFree], ['waiting', false], 'visible before the spawn')
  prepared.open()
  await started
  t.is(slot.view()?.status, 'up')
})

test('a failed start leaves the slot free', async (t) => {
  const { slot } = await createSlot(t, {
    confine: async () => await Promise.reject(new Error('no'))
  })
  await t.exception(slot.start(orderOf('r', idleScript), false), /no/)
  t.alike([slot.view()?.status, slot.isFree], ['down', true])
})

test('a late exit event is not attributed to the next process in the slot', async (t) => {
  const oomChecked = latch()
  const exited = latch()
  const { slot, news } = await createSlot(t, {
    onExit: () => {
      exited.open()
      return false
    },
    oom: async () => {
      await oomChecked.opened
      return null
    }
  })
  await slot.start(orderOf('one', ''), true)
  await exited.opened
  const next = slot.start(orderOf('two', idleScript), true)
  oomChecked.open()
  await next
  t.is(slot.view()?.status, 'up')
  await slot.end({ drain: null, graceMs: 1_000 })
  t.alike(
    news.map(({ what }) => what),
    ['started', 'started', 'ended']
  )
})

test('an interrupted drain does not stop the next process', async (t) => {
  const drained = latch()
  const swept: (string | undefined)[] = []
  const { slot } = await createSlot(t, {
    drain: async () => {
      await drained.opened
      return 0
    },
    sweep: async () => {
      swept.push(slot.view()?.release)
      await Promise.resolve()
    }
  })
  await slot.start(orderOf('one', idleScript), false)
  const first = slot.end({ drain: { lingerMs: 1, drainMaxMs: 1 }, graceMs: 1_000 })
  await slot.end({ drain: null, graceMs: 1_000 })
  await slot.start(orderOf('two', idleScript), false)
  drained.open()
  await first
  t.alike(swept, ['one'])
  t.is(slot.view()?.status, 'up')
})

test('a start adopts the process that an earlier daemon started', async (t) => {
  const rig = await openRig(t)
  await rig.install('r', 'good')
  await rig.serve('a', 'r')
  const pid = await rig.pid('a')
  await rig.disconnect()
  rig.events.length = 0
  // Simulate a view taken just before the process started, with the start event missed.
  await rig.connect((view) => ({ ...view, slots: { a: null, b: null } }))
  await rig.start('a', 'r')
  await rig.waitFor('healthy', 'a')
  t.is(await rig.pid('a'), pid, 'same process')
})

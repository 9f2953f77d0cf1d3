// A release that failed for lack of space is retried early once space is freed.
import test from 'brittle'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import type { Event } from '../../../../lib/core/cutover/events.ts'
import { emptyState } from '../../../../lib/core/cutover/journal-replay.ts'
import type { CutoverState } from '../../../../lib/core/cutover/state.ts'
import { DiskSpaceMonitor } from '../../../../lib/daemon/node/rollout-controller.ts'

const release = 'a'.repeat(52)

function quarantined(why: 'host' | 'own', code: 'disk' | 'port'): CutoverState {
  const entry = { release, why, code, tries: 1, nextMs: null, by: null, active: true } as const
  return { ...emptyState, quarantine: [entry] }
}

/** A monitor that reads the shortage from `shortage.text` and records its `events`. */
function setUp(state: CutoverState) {
  const events: Event[] = []
  const shortage = { text: 'the install needs 90 MB' }
  const step = async (event: Event): Promise<boolean> => {
    events.push(event)
    return await Promise.resolve(true)
  }
  const roomText = async (): Promise<string> => await Promise.resolve(shortage.text)
  return {
    events,
    shortage,
    monitor: new DiskSpaceMonitor({ executor: { state, step }, describeShortfall: roomText })
  }
}

test('S75 a shortage is reported, and freeing space triggers a retry', async (t) => {
  const { events, shortage, monitor } = setUp(quarantined('host', 'disk'))
  await monitor.poll(0)
  t.is(monitor.shortfalls.get(release), shortage.text)
  shortage.text = ''
  await monitor.poll(1)
  t.alike(events, [], 'polling is rate limited')
  await monitor.poll(MINUTE)
  t.alike(events, [{ tag: 'retry', release, isRepaired: true }])
  t.is(monitor.shortfalls.size, 0)
})

test('without an observed shortage there is no early retry', async (t) => {
  const full = setUp(quarantined('host', 'disk'))
  full.shortage.text = ''
  for (const at of [0, MINUTE, 2 * MINUTE]) await full.monitor.poll(at)
  const port = setUp(quarantined('host', 'port'))
  for (const at of [0, MINUTE]) await port.monitor.poll(at)
  t.alike([full.events, port.events, port.monitor.shortfalls.size], [[], [], 0])
})

/** The list of problems while servers come and go, on simulated fleets with the default timers. */
import test from 'brittle'
import { DAY, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { HardStep } from '../../support/histories/hardships.ts'
import { play } from '../../support/histories/world.ts'

const timeout = 5 * MINUTE
const fleet = { seed: 1, servers: 3, hasSeeder: true, traffic: 10, isStaged: false }
const anyServer = { pick: 0, canary: false }

test('a server that vanished is listed, and leaves the list in time', { timeout }, async (t) => {
  const steps: HardStep[] = [
    { tag: 'vanish', ...anyServer, afterMs: MINUTE },
    { tag: 'silence', forMs: 3 * DAY, afterMs: 4 * MINUTE }
  ]
  const { violation, reached } = await play({ ...fleet, steps })
  t.is(violation, null)
  t.ok(reached.has('problem lost'))
})

test('an autoscaled fleet that shuts servers down has no problems', { timeout }, async (t) => {
  const cycle: HardStep[] = [
    { tag: 'join', afterMs: MINUTE },
    { tag: 'join', afterMs: 10 * SECOND },
    { tag: 'release', quality: 'good', via: 'laptop', startMs: SECOND, afterMs: 5 * MINUTE },
    { tag: 'leave', ...anyServer, afterMs: 20 * MINUTE },
    { tag: 'leave', pick: 0.9, canary: false, afterMs: 10 * SECOND },
    { tag: 'heal', afterMs: 12 * MINUTE }
  ]
  const { violation, reached } = await play({ ...fleet, steps: [...cycle, ...cycle] })
  t.is(violation, null)
  t.ok(reached.has('a server that was shut down is not listed'))
  t.ok(reached.has('no problem is listed'))
  t.alike(
    [...reached.keys()].filter((state) => state.startsWith('problem ')),
    []
  )
})

import test from 'brittle'
import { equal, toHex } from '../../../lib/core/base/bytes.ts'
import { DAY, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { FollowedFleet } from '../../support/core/rollout/followed-fleet.ts'
import { playFollowerSpread } from '../../support/histories/follower-spread-history.ts'
import { longTimeout, seedFor } from '../../support/publisher/simulation.ts'

test('followers begin at a low rate, whatever happens meanwhile', longTimeout, (t) => {
  for (let i = 0; i < Number(process.env['TEST_HISTORIES'] ?? 7); i++) {
    const seed = seedFor(1) + i
    t.is(playFollowerSpread(seed), null, `seed ${seed}`)
  }
})

test('a halt after completion stops the followers that have not begun', longTimeout, (t) => {
  const fleet = new FollowedFleet(60)
  const id = fleet.complete(compilePlan('auto', { nodes: 3 }))
  fleet.run(15 * MINUTE)
  const begun = fleet.starts.length
  t.ok(begun > 10 && begun < 40, `${begun} have begun`)
  // A follower that saw the rollout stops at the failure. One that only has verdicts stops at the halt.
  const witnesses = new Set(fleet.followers.slice(0, 40))
  for (const follower of witnesses) {
    // The halt is pending until the follower has synced.
    follower.heardMs = fleet.nowMs + MINUTE
    const run = { ...follower.memory.runs[toHex(id)]!, isCatchingUp: false }
    follower.memory = { ...follower.memory, runs: { ...follower.memory.runs, [toHex(id)]: run } }
  }
  const { members } = fleet
  const member = members.nodes[0]!
  member.ownUpgrade = { ...member.ownUpgrade!, state: 'failed', cause: 'health', tries: 2 }
  member.quarantine = [{ release: id, why: 'own', retryAtMs: null }]
  Object.assign(member, { running: fleet.first, previous: null })
  members.wake()
  members.run(SECOND / 2)
  t.is(members.pool.verdicts(toHex(id)).tag, 'completed', 'the halt has yet to be confirmed')
  fleet.wake()
  const failedMs = fleet.nowMs
  fleet.run(55 * SECOND)
  const early = fleet.starts.filter(
    ({ follower, atMs }) => atMs > failedMs && witnesses.has(follower)
  )
  t.is(early.length, 0, 'none begins while the halt is pending')
  const waiting = [...witnesses].filter(({ running }) => equal(running, fleet.first))
  t.ok(
    waiting.every(({ memory }) => typeof memory.followerDelays?.[toHex(id)]?.stoppedMs === 'number')
  )
  const beforeHalt = fleet.starts.length
  members.run(5 * MINUTE)
  fleet.wake()
  fleet.run(DAY)
  t.is(fleet.starts.length, beforeHalt)
  t.ok(
    fleet.followers.every(({ running }) => equal(running, fleet.first)),
    'the others roll back'
  )
})

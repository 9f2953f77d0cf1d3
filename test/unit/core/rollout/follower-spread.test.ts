/** When the followers of a public network begin a release. */
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { followerSpreadOf } from '../../../../lib/core/records/authority/policy-extensions.ts'
import { withImmediate } from '../../../../lib/core/records/authority/pace-extension.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import { countSpreadMs } from '../../../../lib/core/rollout/plan/follower-spread.ts'
import { asHotfix } from '../../../../lib/core/rollout/plan/immediate-plan.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { FollowedFleet, quickPlan } from '../../../support/core/rollout/followed-fleet.ts'
import { makeArtifact } from '../../../support/core/statements.ts'

const planWith = (followerSpread: unknown): Policy =>
  readPolicyFile({ plan: 'fast', followerSpread }, { nodes: 3 }).policy

/** Twelve followers that believe in `count`, and when they begin a release within `forMs`. */
function startTimes(count: number, complete: (fleet: FollowedFleet) => Uint8Array, forMs = HOUR) {
  const fleet = new FollowedFleet(12)
  fleet.count = count
  const id = complete(fleet)
  const sinceMs = fleet.nowMs
  fleet.run(forMs)
  return fleet.startTimes(id, sinceMs)
}

const allWithin = (times: readonly number[], fromMs: number, toMs: number): boolean =>
  times.length === 12 && times.at(-1)! > fromMs && times.at(-1)! <= toMs

const ordinary = (fleet: FollowedFleet) => fleet.complete()
const hotfix = (fleet: FollowedFleet) => fleet.complete(asHotfix(planWith('3d')))
const rollback = (fleet: FollowedFleet) =>
  fleet.complete(quickPlan, { supersedes: fleet.complete(), artifacts: [makeArtifact(1)] })

const widened = (ext: Policy['ext']) => (fleet: FollowedFleet) => {
  const id = fleet.complete(planWith('30d'))
  fleet.run(SECOND)
  fleet.members.control(id, { action: 'widen', stage: 1, ext })
  fleet.wake()
  return id
}

const late = (fleet: FollowedFleet) => {
  const id = fleet.complete(planWith('3d'))
  fleet.members.nowMs += 3 * DAY
  for (const follower of fleet.followers) fleet.restart(follower, 0)
  return id
}

const fix = (fleet: FollowedFleet) => fleet.complete(planWith('3d'), { fixes: fleet.first })

test('few followers are not spread, and a hotfix or a rollback takes five minutes at most', (t) => {
  t.alike(startTimes(20, ordinary), startTimes(0, ordinary))
  t.ok(allWithin(startTimes(20, ordinary), 0, 2 * SECOND))
  t.ok(allWithin(startTimes(21, ordinary), 10 * MINUTE, 22 * MINUTE), 'one more is spread')
  for (const urgent of [hotfix, rollback]) {
    t.ok(allWithin(startTimes(20, urgent), 0, 11 * SECOND))
    t.ok(allWithin(startTimes(10_000, urgent), 3 * MINUTE, 5 * MINUTE + 11 * SECOND))
    const failing = (fleet: FollowedFleet) => urgent(Object.assign(fleet, { isFailing: true }))
    t.ok(allWithin(startTimes(10_000, failing), 0, 11 * SECOND), 'a failing app does not wait')
  }
})

test('a forged count delays followers by half an hour at most', (t) => {
  t.alike(startTimes(2 ** 50, ordinary), startTimes(30, ordinary))
  t.ok(allWithin(startTimes(2 ** 50, ordinary), 20 * MINUTE, 30 * MINUTE + 2 * SECOND))
})

test('a plan without jitter, or with a short window, keeps its timing', (t) => {
  const atOnce = readPolicyFile({ plan: 'fast', jitter: 0 }, { nodes: 3 }).policy
  const times = startTimes(10_000, (fleet) => fleet.complete(atOnce))
  t.ok(allWithin(times, -1, 2 * SECOND))
  const windows = [{ start: '03:00', length: '15m' }]
  const { policy } = readPolicyFile({ plan: 'fast', windows }, { nodes: 3 })
  t.is(countSpreadMs(10_000, policy), 7.5 * MINUTE)
})

test('a plan stretches the spread to days, also for few followers', (t) => {
  const times = startTimes(12, (fleet) => fleet.complete(planWith('3d')), 4 * DAY)
  t.ok(allWithin(times, 2 * DAY, 3 * DAY))
  t.ok(times[0]! < DAY)
})

test('a widen after completion ends the spread of the plan, and --all every wait', (t) => {
  t.ok(allWithin(startTimes(10_000, widened([])), 15 * MINUTE, 31 * MINUTE))
  t.ok(allWithin(startTimes(10_000, widened(withImmediate([]))), -1, 11 * SECOND))
})

test('a follower that comes late does not wait for the whole period again', (t) => {
  t.ok(allWithin(startTimes(10_000, late), 15 * MINUTE, 31 * MINUTE))
})

test('a follower that was off at its time asks its peers first, for a minute at most', (t) => {
  const fleet = new FollowedFleet(2)
  fleet.count = 10_000
  const id = fleet.complete()
  fleet.run(2 * SECOND)
  fleet.members.nowMs += DAY
  fleet.restart(fleet.followers[0]!, 20 * SECOND)
  fleet.restart(fleet.followers[1]!, Infinity)
  const sinceMs = fleet.nowMs
  fleet.run(HOUR)
  const seconds = fleet.startTimes(id, sinceMs).map((ms) => Math.floor(ms / SECOND))
  t.alike(seconds, [20, 60])
})

test('releases that come faster than their spread do not hold a follower back', (t) => {
  const fleet = new FollowedFleet(12)
  for (let day = 0; day < 3; day++) {
    fleet.complete(planWith('3d'))
    fleet.run(DAY)
  }
  t.ok(fleet.followers.every(({ running }) => toHex(running) !== toHex(fleet.first)))
})

test('followers on a release that the new one fixes skip the spread of the plan', (t) => {
  t.ok(allWithin(startTimes(10_000, fix), 15 * MINUTE, 31 * MINUTE))
})

test('a download that has yet to begin has its kind, and the words that 0.31.0 reads', (t) => {
  const fleet = new FollowedFleet(1)
  fleet.complete()
  fleet.run(0)
  const ready = fleet.followers[0]!.decision!.conditions.find(({ id }) => id === 'ready')
  t.alike(ready, { id: 'ready', ok: false, text: 'not downloaded yet', kind: 'download' })
})

test('an operator sees the time, and can skip the wait', (t) => {
  const fleet = new FollowedFleet(1)
  const [follower] = fleet.followers
  const id = fleet.complete(planWith('30d'))
  fleet.run(MINUTE)
  const unmet = follower!.decision!.conditions.filter(({ ok }) => ok === false)
  t.is(unmet.length, 1, 'it has downloaded the release')
  t.ok(/begin after \d{4}-\d\d-\d\d \d\d:\d\d UTC$/.test(unmet[0]!.text), unmet[0]!.text)
  t.is(unmet[0]!.kind, 'follower-turn')
  t.ok(unmet[0]!.text.startsWith('followers upgrade at different times'), 'as 0.31.0 reads it')
  follower!.applied = [id]
  fleet.wake()
  fleet.run(SECOND)
  t.is(fleet.starts.length, 1)
})

test('followerSpread is a duration of up to 30 days, and changes no other plan', (t) => {
  t.is(followerSpreadOf(planWith('36h')), 36 * HOUR)
  t.alike(planWith('0s'), readPolicyFile({ plan: 'fast' }, { nodes: 3 }).policy)
  for (const value of ['31d', 'soon', -1, true, ['1d']])
    void t.exception(() => planWith(value), /followerSpread/)
})

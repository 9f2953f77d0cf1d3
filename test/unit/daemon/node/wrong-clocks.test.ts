// Every duration of a node follows the monotonic clock, whatever the system clock does.
import test, { type TestContext } from 'brittle'
import { DAY, HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { PeerView } from '../../../../lib/net/gossip/options.ts'
import { type NodeHarness, openNode } from '../../../support/daemon/node-harness.ts'
import {
  advance,
  nameOf,
  network,
  releaseOf,
  upgradedNode
} from '../../../support/daemon/upgraded-node.ts'
import {
  idOfStatement,
  makeControl,
  signControl,
  testNowMs
} from '../../../support/core/statements.ts'

const errors = {
  'back to 1970': -testNowMs,
  'back an hour': -HOUR,
  'back a month': -30 * DAY,
  'ahead an hour': HOUR,
  'ahead a month': 30 * DAY
}
const stepMs = 20 * SECOND
const abort = signControl(
  network.id,
  makeControl(network.id, idOfStatement(releaseOf(2)), { action: 'abort' })
)

/** The monotonic time until `isMet`, or Infinity. */
async function timeUntil(harness: NodeHarness, isMet: () => unknown): Promise<number> {
  for (let ms = 0; ms < 3 * HOUR; ms += stepMs) {
    if (await isMet()) return ms
    await advance(harness, stepMs)
  }
  return Infinity
}

function isCommitted({ deployer: { pointer } }: NodeHarness, seq: number): boolean {
  return pointer?.release === nameOf(seq) && pointer.phase === 'committed'
}

/** A node that has been trying release 2 for two minutes. */
async function nodeInTrial(t: TestContext): Promise<NodeHarness> {
  const harness = await upgradedNode(t, 1)
  await advance(harness, 2 * HOUR)
  await harness.deliver(releaseOf(2))
  await timeUntil(harness, () => harness.node.runs() === nameOf(2))
  await advance(harness, 2 * MINUTE)
  return harness
}

async function trialAndRollout(harness: NodeHarness): Promise<readonly number[]> {
  // The fake network must not take the node's own reports for postdated ones.
  const { clock } = harness
  const nowMs = () => Math.max(clock.wallMs() + harness.clockErrorMs, testNowMs + clock.steadyMs())
  harness.gossip.publish = (bytes) => harness.pool.offer(bytes, nowMs())
  const trialMs = await timeUntil(harness, () => isCommitted(harness, 2))
  return [trialMs, await timeUntil(harness, () => harness.deployer.state.lastGood === nameOf(2))]
}

/** Stops the daemon, and starts another at once with a clock that is off by `errorMs`. */
async function restart(t: TestContext, before: NodeHarness, errorMs: number): Promise<NodeHarness> {
  await before.close()
  before.deployer.recover(true)
  before.deployer.recoveredMs = before.clock.wallMs()
  const harness = await openNode(t, network, { before, startMs: before.clock.wallMs() + errorMs })
  await harness.node.attach()
  return harness
}

test('a jump of the clock neither shortens nor extends a trial or a rollout', async (t) => {
  const expected = await trialAndRollout(await nodeInTrial(t))
  t.ok(
    expected.every((ms) => ms > MINUTE && ms < Infinity),
    expected.join()
  )
  for (const [name, errorMs] of Object.entries(errors)) {
    const harness = await nodeInTrial(t)
    harness.clockErrorMs = errorMs
    t.alike(await trialAndRollout(harness), expected, name)
  }
})

test('timers continue after a restart with the clock set back', async (t) => {
  const measure = async (errorMs: number) => {
    const before = await nodeInTrial(t)
    await timeUntil(before, () => isCommitted(before, 2))
    return await trialAndRollout(await restart(t, before, errorMs))
  }
  const expected = await measure(0)
  t.ok(expected[1]! > MINUTE && expected[1]! < Infinity, expected.join())
  t.alike(await measure(-HOUR), expected, 'an hour')
  t.alike(await measure(-testNowMs), expected, '1970')
})

test('an abort is obeyed after the same delay whatever the clock says', async (t) => {
  const measure = async (beforeMs: number, afterMs: number): Promise<number> => {
    const harness = await upgradedNode(t, 2)
    harness.clockErrorMs = beforeMs
    await harness.deliver(abort)
    await advance(harness, SECOND)
    harness.clockErrorMs = afterMs
    return await timeUntil(harness, () => harness.node.runs() === nameOf(1))
  }
  const expected = await measure(0, 0)
  t.ok(expected > 0 && expected < Infinity, String(expected))
  for (const [name, errorMs] of Object.entries(errors)) {
    t.is(await measure(errorMs, errorMs), expected, `${name} before the abort`)
    t.is(await measure(0, errorMs), expected, `${name} during the delay`)
  }
  t.is(await measure(500 * DAY, 500 * DAY), expected, 'past the expiry of the trust')
})

test('a node that starts in 1970 installs, and reports the clock until it is set', async (t) => {
  const harness = await openNode(t, network, { startMs: 0 })
  await harness.deliver(network.first, releaseOf(1))
  await harness.node.attach()
  t.ok((await timeUntil(harness, () => isCommitted(harness, 1))) < 20 * MINUTE)
  t.ok((await harness.node.status()).alarms.includes('CLOCK_SKEW'))
  harness.clockErrorMs = testNowMs + DAY
  t.alike((await harness.node.status()).alarms, [])
})

test('two peers reveal a clock that is ahead, and one does not', async (t) => {
  const harness = await upgradedNode(t, 1)
  const hasAlarm = async (...skews: number[]): Promise<boolean> => {
    harness.gossip.views = skews.map((skewMs) => ({ trustVersion: 1, skewMs }) as PeerView)
    return (await harness.node.status()).alarms.includes('CLOCK_SKEW')
  }
  t.absent(await hasAlarm(-HOUR))
  t.absent(await hasAlarm(-HOUR, 0))
  t.ok(await hasAlarm(-HOUR, -HOUR))
})

test('the end of a hold is a date', async (t) => {
  const harness = await upgradedNode(t, 1)
  await harness.node.hold({ untilMs: harness.clock.wallMs() + DAY })
  harness.clockErrorMs = 2 * DAY
  await advance(harness, 2 * MINUTE)
  t.absent((await harness.node.status()).held)
})

import test, { type TestContext } from 'brittle'
import { attempt, isOtaError } from '../../../../lib/core/base/errors.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { buildFleetReport } from '../../../../lib/daemon/status/publish-status.ts'
import { openNode } from '../../../support/daemon/node-harness.ts'
import { nameOf, network, releaseOf } from '../../../support/daemon/upgraded-node.ts'

type TimeoutFacts = Partial<Record<(typeof causes)[number], true>>
const causes = ['isOperatorLimit', 'loggedConnectionError', 'isProbeRejected'] as const

/** A new node whose first release has missed its start timeout. */
async function lateNode(t: TestContext, facts: TimeoutFacts = {}) {
  const harness = await openNode(t, network)
  const { deployer, node } = harness
  const perform = deployer.perform.bind(deployer)
  const calls = { start: 0, end: 0 }
  deployer.perform = (command) => {
    if (command.tag === 'start' || command.tag === 'end') calls[command.tag]++
    const isHanging = command.tag === 'start' && command.release === nameOf(1)
    return isHanging || perform(command)
  }
  await harness.deliver(network.first, releaseOf(1))
  await node.attach()
  await harness.run(2 * MINUTE)
  deployer.tell({ tag: 'start-timeout', slot: 'a', ...facts })
  await harness.run(SECOND)
  const report = async () =>
    buildFleetReport({
      status: await node.status(),
      why: await node.why(null),
      failures: [],
      name: null
    })
  return { harness, calls, report }
}

test('a slow first install is reported as failed, and left to finish', async (t) => {
  const { harness, calls, report } = await lateNode(t)
  for (let minutes = 0; minutes < 25; minutes += 5) {
    await harness.run(5 * MINUTE)
    harness.deployer.tell({ tag: 'still-starting' })
  }
  const { state, reason } = await report()
  t.alike([state, reason?.text], ['failed', 'it did not become healthy in time'])
  t.is((await harness.node.status()).worst, 'APP_DOWN')
  harness.deployer.tell({ tag: 'healthy', slot: 'a' })
  await harness.run(20 * MINUTE)
  const { running, quarantine, worst } = await harness.node.status()
  t.alike([running?.release, quarantine, worst], [nameOf(1), [], null])
  t.alike(calls, { start: 1, end: 0 })
})

test('one that shows no sign of work is restarted after ten minutes', async (t) => {
  const { harness, calls } = await lateNode(t)
  await harness.run(9 * MINUTE)
  t.alike(calls, { start: 1, end: 0 })
  await harness.run(3 * MINUTE)
  t.alike(calls, { start: 2, end: 1 })
})

test('new settings restart it at once', async (t) => {
  const { harness, calls } = await lateNode(t)
  harness.deployer.tell({ tag: 'reconfigured' })
  await harness.run(MINUTE)
  t.alike(calls, { start: 2, end: 1 })
})

test('a fix does not wait for it', async (t) => {
  const { harness } = await lateNode(t)
  await harness.deliver(releaseOf(2))
  await harness.run(3 * MINUTE)
  t.is(harness.node.runs(), nameOf(2))
})

test('one that stays busy is restarted too, and each attempt has twice the time', async (t) => {
  const { harness, calls } = await lateNode(t)
  const minutesUntilRestart = async (isBusy: boolean): Promise<number> => {
    const before = calls.end
    let minutes = 0
    for (; calls.end === before && minutes < 100; minutes += 5) {
      if (isBusy) harness.deployer.tell({ tag: 'still-starting' })
      await harness.runIdle(5 * MINUTE)
    }
    await harness.run(MINUTE)
    harness.deployer.tell({ tag: 'start-timeout', slot: 'a' })
    await harness.run(SECOND)
    return minutes
  }
  t.is(await minutesUntilRestart(true), 30)
  t.is(await minutesUntilRestart(true), 60)
  t.is(await minutesUntilRestart(false), 40)
  t.alike(calls, { start: 4, end: 3 })
})

for (const cause of causes) {
  test(`a start is retried at its timeout with ${cause}`, async (t) => {
    const { harness, calls } = await lateNode(t, { [cause]: true })
    await harness.run(30 * SECOND)
    t.alike(calls, { start: 2, end: 1 })
    harness.deployer.tell({ tag: 'healthy', slot: 'a' })
    await harness.run(SECOND)
    t.is(harness.node.runs(), nameOf(1))
  })
}

test('apply ends the wait only with --now', async (t) => {
  const { harness, calls } = await lateNode(t)
  await harness.node.apply('')
  await harness.run(MINUTE)
  t.alike(calls, { start: 1, end: 0 })
  await harness.node.apply('', { now: true, skipWindow: false })
  await harness.run(5 * SECOND)
  t.alike(calls, { start: 2, end: 1 })
})

test('restart ends the wait, and reports the result of the next start', async (t) => {
  const { harness, calls } = await lateNode(t)
  const restart = async (tag: 'start-timeout' | 'healthy') => {
    const result = attempt(() => harness.node.restartLateInstall())
    await harness.run(5 * SECOND)
    harness.deployer.tell({ tag, slot: 'a' })
    await harness.run(SECOND)
    return await result
  }
  t.ok(isOtaError(await restart('start-timeout'), 'HEALTH_FAILED'))
  t.is(await restart('healthy'), true)
  t.alike(calls, { start: 3, end: 2 })
  t.is(await harness.node.restartLateInstall(), false, 'an installed app restarts by a handover')
})

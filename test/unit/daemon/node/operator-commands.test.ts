// Operator controls (hold, pin, skip, windows, apply, rollback) and their persistence.
import test, { type TestContext } from 'brittle'
import { DAY, HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { zoneOffset } from '../../../../lib/host/config/time-zone.ts'
import type { NodeOptions } from '../../../../lib/daemon/node/dependencies.ts'
import type { Window } from '../../../../lib/core/records/authority/policy.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { idOfStatement, testNowMs } from '../../../support/core/statements.ts'
import { openNode, type NodeHarness } from '../../../support/daemon/node-harness.ts'
import { codeOf } from '../../../support/error-code.ts'
import { network, release, runningNode } from '../../../support/daemon/upgraded-node.ts'

const [first, second] = [release(1), release(2)]
/** Supersedes `second`, so it does not queue behind it. */
const third = release(3, { supersedes: idOfStatement(second) })
const nameOf = (statement: Statement): string => toZ32(idOfStatement(statement))

/** A node running the first release with these options. */
async function running(t: TestContext, wants: Partial<NodeOptions> = {}): Promise<NodeHarness> {
  const harness = await runningNode(t, { wants })
  harness.actions.length = 0
  return harness
}

async function restartNode(
  t: TestContext,
  harness: NodeHarness,
  wants: Partial<NodeOptions> = {}
): Promise<NodeHarness> {
  await harness.close()
  harness.deployer.recover(true)
  const after = await openNode(t, network, { before: harness, wants })
  await after.node.attach()
  return after
}

async function unmet(harness: NodeHarness): Promise<string | undefined> {
  const { conditions, first: id } = await harness.node.why(null)
  return conditions.find((condition) => condition.id === id)?.text
}

test('a timed hold shows its reason and expires', async (t) => {
  const harness = await running(t)
  const untilMs = testNowMs + 20 * MINUTE + 5 * HOUR
  t.is(await codeOf(harness.node.hold({ untilMs: testNowMs })), 'USAGE', 'an end in the past')
  t.ok(await harness.node.hold({ untilMs, reason: 'fair' }))
  t.absent(await harness.node.hold({ untilMs, reason: 'fair' }), 'hold is idempotent')
  t.alike((await harness.node.status()).hold, { untilMs, reason: 'fair' })
  await harness.deliver(second)
  await harness.run(4 * HOUR)
  t.is(harness.node.runs(), nameOf(first))
  t.is(await unmet(harness), 'on hold: fair')
  await harness.run(2 * HOUR)
  t.is(harness.node.runs(), nameOf(second))
  t.is((await harness.node.status()).hold, null)
})

test('a hold that expired while the daemon was stopped is lifted at the next start', async (t) => {
  const harness = await running(t)
  await harness.node.hold({ untilMs: testNowMs + 30 * MINUTE, reason: 'x' })
  await harness.deliver(second)
  const after = await restartNode(t, harness)
  t.ok((await after.node.status()).held, 'the simulated clock restarts')
  await after.run(2 * HOUR)
  t.is(after.node.runs(), nameOf(second))
})

test('a pin blocks every other release, also after a restart', async (t) => {
  const harness = await running(t)
  t.alike(await harness.node.pin(nameOf(first).slice(0, 8)), {
    release: nameOf(first),
    changed: true
  })
  await harness.deliver(second)
  await harness.run(HOUR)
  t.is(harness.node.runs(), nameOf(first))
  t.is(await codeOf(harness.node.apply('')), 'HELD')
  const after = await restartNode(t, harness)
  await after.run(HOUR)
  t.is(after.node.runs(), nameOf(first))
  t.is((await after.node.status()).pinned, nameOf(first))
  t.ok((await unmet(after))?.startsWith('pinned to '))
  t.ok((await after.node.pin(null)).changed)
  await after.run(HOUR)
  t.is(after.node.runs(), nameOf(second))
})

test('a skipped release is ignored and the next one installed', async (t) => {
  const harness = await running(t)
  await harness.deliver(second)
  await harness.node.skip(nameOf(second), true)
  await harness.run(2 * HOUR)
  t.is(harness.node.runs(), nameOf(first))
  t.is(await unmet(harness), 'skipped')
  t.is((await harness.node.status()).next, null, 'it is not fetched')
  await harness.deliver(third)
  await harness.run(2 * HOUR)
  t.is(harness.node.runs(), nameOf(third))
  t.is(await codeOf(harness.node.skip('nothing', true)), 'USAGE')
})

test('a skip can be undone', async (t) => {
  const harness = await running(t)
  await harness.deliver(second)
  await harness.node.skip(nameOf(second), true)
  await harness.run(HOUR)
  t.alike(await harness.node.skip(nameOf(second), false), {
    release: nameOf(second),
    changed: true
  })
  t.absent((await harness.node.skip(nameOf(second), false)).changed)
  await harness.run(HOUR)
  t.is(harness.node.runs(), nameOf(second))
})

// The simulated clock starts on Thursday, 9 October 2025, 8:53 UTC; Berlin is two hours ahead.
const night: Window = { days: 127, startMinute: 120, lengthMs: 3 * HOUR, tz: 'Europe/Berlin' }
const windowed = { windows: [night], zone: zoneOffset }

test('a node fetches outside its window and upgrades inside it', async (t) => {
  const harness = await running(t, windowed)
  await harness.deliver(second)
  await harness.run(10 * HOUR)
  t.is(harness.node.runs(), nameOf(first))
  t.is(harness.deployer.state.op?.state, 'waiting', 'fetched and staged')
  t.ok(/^window closed, opens in 4 h 4\d min$/.test((await unmet(harness)) ?? ''))
  await harness.run(4 * HOUR)
  t.is(harness.node.runs(), nameOf(first))
  await harness.run(HOUR)
  t.is(harness.node.runs(), nameOf(second))
})

test('a first install ignores the window', async (t) => {
  const harness = await running(t, windowed)
  t.is(harness.node.runs(), nameOf(first))
})

test('--skip-window bypasses the window for one release only', async (t) => {
  const harness = await running(t, windowed)
  await harness.deliver(second)
  await harness.run(HOUR)
  t.is(harness.node.runs(), nameOf(first))
  const plain = await harness.node.apply('')
  t.ok(plain.waits?.startsWith('window closed'), 'plain apply respects the window')
  const flags = { now: false, skipWindow: true }
  t.alike(await harness.node.apply('', flags), { release: nameOf(second), waits: null })
  await harness.run(20 * MINUTE)
  t.is(harness.node.runs(), nameOf(second))
  await harness.deliver(third)
  await harness.run(HOUR)
  t.is(harness.node.runs(), nameOf(second))
})

test('a window in an unknown time zone stays closed and is reported', async (t) => {
  const windows = [{ ...night, tz: 'Europe/Atlantis' }]
  const harness = await running(t, { windows, zone: zoneOffset })
  await harness.deliver(second)
  await harness.runIdle(2 * DAY)
  t.is(harness.node.runs(), nameOf(first))
  t.is(await unmet(harness), 'window has the unknown time zone "Europe/Atlantis"')
})

test('consent "ask" makes a release wait for apply', async (t) => {
  const harness = await restartNode(t, await running(t), { consent: 'ask' })
  await harness.deliver(second)
  await harness.run(2 * HOUR)
  t.is(harness.node.runs(), nameOf(first))
  t.is(await unmet(harness), 'consent required: waiting for `ota-node apply`')
  await harness.node.apply('')
  await harness.run(HOUR)
  t.is(harness.node.runs(), nameOf(second))
})

test('local jitter is unchanged by a restart', async (t) => {
  const wants = { jitterMs: 10 * DAY }
  const scheduledAt = async (restart: boolean): Promise<number> => {
    let harness = await running(t, wants)
    await harness.deliver(second)
    await harness.run(10 * MINUTE)
    t.is(await unmet(harness), 'local random delay')
    const { nextAtMs } = await harness.node.why(null)
    if (restart) harness = await restartNode(t, harness, wants)
    t.is((await harness.node.why(null)).nextAtMs ?? nextAtMs, nextAtMs)
    await harness.run(6 * HOUR)
    t.is(harness.node.runs(), nameOf(second))
    return nextAtMs ?? 0
  }
  t.is(await scheduledAt(true), await scheduledAt(false))
})

test('apply works immediately after a hold is lifted', async (t) => {
  const harness = await running(t)
  await harness.node.hold()
  await harness.deliver(second)
  await harness.run(HOUR)
  t.is(await codeOf(harness.node.apply('')), 'HELD')
  await harness.node.unhold()
  t.is((await harness.node.apply('')).release, nameOf(second))
})

test('--now bypasses local jitter', async (t) => {
  const harness = await running(t, { jitterMs: 10 * DAY })
  await harness.deliver(second)
  await harness.run(HOUR)
  t.is(harness.node.runs(), nameOf(first))
  const { waits } = await harness.node.apply('', { now: true, skipWindow: false })
  t.is(waits, null)
  await harness.run(HOUR)
  t.is(harness.node.runs(), nameOf(second))
})

test('S50 a release with unmet requirements is tried once and explained', async (t) => {
  const harness = await running(t)
  harness.deployer.unfit.add(nameOf(second))
  await harness.deliver(second)
  await harness.run(2 * HOUR)
  t.is(harness.node.runs(), nameOf(first))
  t.is(harness.actions.filter((action) => action === 'do preflight').length, 1, 'fetched once')
  t.is(await unmet(harness), 'this machine does not meet the requirements in its ota.json')
  t.is(await codeOf(harness.node.apply('')), 'NOT_ELIGIBLE')
  await harness.deliver(third)
  await harness.run(2 * HOUR)
  t.is(harness.node.runs(), nameOf(third), 'a later release installs')
})

test('labels are validated, persisted and removed by an empty value', async (t) => {
  const harness = await running(t)
  t.alike(await harness.node.label({ site: 'berlin', ring: 'a' }), { site: 'berlin', ring: 'a' })
  t.alike(await harness.node.label({ ring: '' }), { site: 'berlin' })
  t.is(await codeOf(harness.node.label({ 'no good': 'x' })), 'USAGE')
  t.is(await codeOf(harness.node.label({ site: 'a\nb' })), 'USAGE')
  const many = Object.fromEntries(Array.from({ length: 40 }, (_, n) => [`l${n}`, 'x']))
  t.is(await codeOf(harness.node.label(many)), 'USAGE')
  const after = await restartNode(t, harness)
  t.alike((await after.node.status()).labels, { site: 'berlin' })
})

test('an inapplicable rollback, keep or clear is refused with a code', async (t) => {
  const harness = await running(t)
  t.is(await codeOf(harness.node.rollback()), 'ROLLBACK_REFUSED')
  t.is(await codeOf(harness.node.keep()), 'NOTHING_TO_DO')
  t.is(await codeOf(harness.node.clear(nameOf(first))), 'NOTHING_TO_DO')
  await harness.deliver(second)
  await harness.run(HOUR)
  t.is(harness.node.runs(), nameOf(second))
  t.is(await codeOf(harness.node.rollback({ to: nameOf(third) })), 'ROLLBACK_REFUSED')
  t.is(await codeOf(harness.node.rollback({ to: nameOf(first).slice(0, 3) })), 'ROLLBACK_REFUSED')
  const { from, to } = await harness.node.rollback({ to: nameOf(first).slice(0, 8) })
  t.alike([from, to], [nameOf(second), nameOf(first)])
  await harness.run(HOUR)
  t.is(harness.node.runs(), nameOf(first))
  t.is(await harness.node.clear(nameOf(second)), nameOf(second))
  await harness.run(HOUR)
  t.is(harness.node.runs(), nameOf(second), 'reinstalled once cleared')
})

test('rollback and clear accept labels', async (t) => {
  const harness = await running(t)
  await harness.deliver(second)
  await harness.run(HOUR)
  t.is(await codeOf(harness.node.rollback({ to: '2.0.0' })), 'ROLLBACK_REFUSED')
  t.is((await harness.node.rollback({ to: '1.0.0' })).to, nameOf(first))
  await harness.run(HOUR)
  t.is(await harness.node.clear('2.0.0'), nameOf(second))
})

test('a release can be selected by label or by id', async (t) => {
  const harness = await running(t)
  const twin = release(4, { label: '2.0.0', supersedes: idOfStatement(second) })
  await harness.deliver(second)
  t.alike(await harness.node.skip('2.0.0', true), { release: nameOf(second), changed: true })
  t.is((await harness.node.why('1.0.0')).release, nameOf(first))
  await harness.deliver(twin)
  t.is((await harness.node.why('2.0.0')).release, nameOf(twin), 'a shared label means the live one')
  t.is((await harness.node.skip(nameOf(twin).slice(0, 8), true)).release, nameOf(twin))
  for (const text of ['', '9.9.9', nameOf(first).slice(0, 5)]) {
    t.is(await codeOf(harness.node.skip(text, true)), 'USAGE', `"${text}"`)
  }
})

test('why reports the running release as running', async (t) => {
  const harness = await running(t)
  const why = await harness.node.why(nameOf(first))
  t.alike([why.state, why.sentence], ['running', 'running: 1.0.0'])
  const byId = (id: string) => why.conditions.find((condition) => condition.id === id)
  t.is(byId('order')?.ok, true)
  t.is(byId('ready')?.ok ?? true, true)
})

test('forget removes the previous version early', async (t) => {
  const harness = await running(t)
  t.is(await codeOf(harness.node.forget()), 'NOTHING_TO_DO', 'nothing ran before')
  await harness.deliver(second)
  await harness.run(HOUR)
  t.is((await harness.node.status()).previous?.release, nameOf(first))
  t.is(await harness.node.forget(), nameOf(first))
  await harness.run(MINUTE)
  t.is((await harness.node.status()).previous, null)
  t.is(harness.node.runs(), nameOf(second))
  t.is(await codeOf(harness.node.rollback()), 'ROLLBACK_REFUSED')
})

test('a release that exceeds maxPause waits for a window or approval', async (t) => {
  const slow = async (wants: Partial<NodeOptions>): Promise<NodeHarness> => {
    const harness = await running(t, wants)
    harness.deployer.plan = { handover: 'exclusive', shadow: 'prefer', maxPauseMs: 1_000 }
    harness.deployer.startMs = 5_000
    await harness.deliver(second)
    await harness.run(HOUR)
    return harness
  }
  const harness = await slow({})
  t.is(harness.node.runs(), nameOf(first))
  const { first: blocker, sentence } = await harness.node.why(null)
  t.is(blocker, 'window', sentence)
  t.ok(sentence.includes('expected downtime of 5.0 s exceeds the limit of 1.0 s'))
  t.is((await harness.node.apply(nameOf(second))).waits, null)
  await harness.run(MINUTE)
  t.is(harness.node.runs(), nameOf(second), 'at once')
  const always = { days: 127, startMinute: 0, lengthMs: DAY, tz: 'UTC' }
  const other = await slow({ windows: [always], zone: zoneOffset })
  t.is(other.node.runs(), nameOf(second), 'a window permits the pause')
})

// A whole node with fake I/O. Tests deliver statements and check the order of its actions.
import test, { type TestContext } from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { isOtaError, OtaError } from '../../../../lib/core/base/errors.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import {
  idOf,
  idOfStatement,
  makeControl,
  makeTrust,
  signControl,
  signTrust,
  wire
} from '../../../support/core/statements.ts'
import { settle, openNode, type NodeHarness } from '../../../support/daemon/node-harness.ts'
import { codeOf } from '../../../support/error-code.ts'
import { network, release, runningNode } from '../../../support/daemon/upgraded-node.ts'

const first = release(1)
const second = release(2)
const nameOf = (statement: Statement): string => toZ32(idOfStatement(statement))

/** A node that runs the first release. */
async function running(t: TestContext): Promise<NodeHarness> {
  const harness = await runningNode(t)
  harness.actions.length = 0
  return harness
}

test('a first install journals each step before performing it', async (t) => {
  const harness = await openNode(t, network)
  await harness.deliver(network.first, first)
  await harness.node.attach()
  await harness.run(SECOND)
  const steps = harness.actions.filter((action) =>
    /^journal \d|^do (?!route|keep|report)/.test(action)
  )
  t.alike(steps.slice(0, 12), [
    'journal 1',
    'do preflight',
    'do fetch',
    'journal 2',
    'do verify',
    'journal 3',
    'do place',
    'journal 4',
    'do prepare',
    'journal 6',
    'journal 7',
    'do confirm'
  ])
  t.alike(steps.slice(12, 16), [
    'journal 13 exec attempts',
    'do start',
    'journal 14 switched',
    'do flip'
  ])
  t.is(harness.node.runs(), nameOf(first))
  t.is((await harness.node.status()).state, 'trial')
  await harness.run(20 * MINUTE)
  const status = await harness.node.status()
  t.alike([status.state, status.running?.label, status.held], ['idle', '1.0.0', false])
  t.alike(status.attempts, [{ release: nameOf(first), count: 1 }])
  t.alike(harness.failures, [])
})

test('no command runs when the journal cannot be written', async (t) => {
  const harness = await openNode(t, network)
  await harness.deliver(network.first, first)
  harness.deployer.beforeAppend = () => {
    throw new OtaError('NO_SPACE', 'the journal cannot be written')
  }
  await harness.node.attach()
  await harness.run(HOUR)
  t.alike(harness.actions, [], 'every command has a journal entry')
  t.is(harness.failures.length, 1)
  t.ok(isOtaError(harness.failures[0], 'NO_SPACE'))
})

test('a journal failure stops the upgrade and leaves the app running', async (t) => {
  for (const edge of [1, 2, 3, 4, 6, 7, 13, 14, 15]) {
    const harness = await running(t)
    harness.deployer.beforeAppend = (lines) => {
      const isTarget = lines.some((line) => line.tag === 'edge' && line.edge === edge)
      if (isTarget) throw new OtaError('NO_PERMISSION', 'read-only')
    }
    await harness.deliver(second)
    await harness.run(20 * MINUTE)
    const edges = harness.deployer.lines
      .filter((line) => line.tag === 'edge')
      .map((line) => line.edge)
    if (harness.failures.length !== 1) t.fail(`${harness.failures.length} failures at edge ${edge}`)
    if (edges.lastIndexOf(edge) > edges.lastIndexOf(18)) t.fail(`edge ${edge} was passed`)
    if (harness.deployer.slots.a?.release !== nameOf(first))
      t.fail(`the app exited at edge ${edge}`)
    const flips = harness.actions.filter((action) => action === 'do flip').length
    if (flips !== (edge === 15 ? 1 : 0)) t.fail(`${flips} flips at edge ${edge}`)
    await harness.close()
  }
  t.pass('nine edges')
})

test('after a crash at any edge the next start completes the upgrade', async (t) => {
  for (const edge of [1, 4, 7, 13, 14, 15]) {
    const before = await running(t)
    before.deployer.beforeAppend = (lines) => {
      const isTarget = lines.some((line) => line.tag === 'edge' && line.edge === edge)
      if (isTarget) throw new OtaError('NO_SPACE', 'full')
    }
    await before.deliver(second)
    await before.run(MINUTE)
    await before.close()
    before.deployer.beforeAppend = () => {}
    before.deployer.recover(true)
    const after = await openNode(t, network, { before })
    await after.node.attach()
    await after.run(HOUR)
    t.is(after.node.runs(), nameOf(second), `edge ${edge}`)
    t.alike(after.failures, [])
    await after.close()
  }
})

test('evidence is stored before publishing and republished after a restart', async (t) => {
  const harness = await running(t)
  const { published } = harness.gossip
  t.ok(published.length > 0, 'a member reports its release')
  await harness.deliver(second)
  await harness.run(HOUR)
  const publishSteps = harness.actions.filter(
    (action) => action === 'publish' || action === 'append said'
  )
  t.is(publishSteps[0], 'append said')
  const before = published.map((bytes) => bytes.join())
  const originals = new Set(before)
  await harness.close()
  harness.deployer.recover(true)
  const again = await openNode(t, network, { before: harness })
  await again.node.attach()
  const emitted = again.gossip.published.map((bytes) => bytes.join())
  t.ok(emitted.length > 0 && emitted.every((bytes) => originals.has(bytes)), 'byte for byte')
})

test('evidence that cannot be stored is not published', async (t) => {
  const harness = await running(t)
  const count = harness.gossip.published.length
  harness.disk.beforeWrite = (_, path) => {
    if (path === 'home/said') throw new OtaError('NO_SPACE', 'full')
  }
  await harness.deliver(second)
  await harness.run(4 * HOUR)
  t.is(harness.gossip.published.length, count)
  t.is(harness.failures.length, 1)
})

test('a report that could not be stored is signed after the restart', async (t) => {
  const before = await running(t)
  const ownReport = ({ pool }: typeof before) => pool.reporters(toHex(idOfStatement(second)))[0]
  before.disk.beforeWrite = (_, path) => {
    if (path === 'home/said' && ownReport(before)) throw new OtaError('NO_SPACE', 'full')
  }
  await before.deliver(second)
  for (let minutes = 0; minutes < 240 && before.failures.length === 0; minutes++)
    await before.run(MINUTE)
  t.alike([before.failures.length, ownReport(before)?.result.age], [1, 0], 'only enrolled')
  await before.close()
  before.deployer.recover(true)
  const after = await openNode(t, network, { before, startMs: before.clock.wallMs() })
  await after.node.attach()
  await after.run(MINUTE)
  t.ok((ownReport(after)?.result.age ?? 0) > 0)
})

test('S19 removing a signer just before the cutover prevents it', async (t) => {
  const harness = await running(t)
  const without = makeTrust({
    version: 2,
    membership: 'open',
    roles: { release: { members: [1, 3], threshold: 2 } }
  })
  harness.deployer.beforeAppend = async (lines) => {
    const isTurn = lines.some((line) => line.tag === 'edge' && line.edge === 7)
    if (isTurn) await harness.deliver(signTrust(network.id, without, [1, 2]))
  }
  await harness.deliver(second)
  await harness.run(HOUR)
  t.ok(harness.actions.includes('do confirm'), 'the node was due to upgrade')
  const guards = harness.logged.findLast(({ event }) => event === 'guards')
  t.is(guards?.facts['why'], '1 of 2 signatures (p1) under trust 2')
  t.absent(harness.actions.includes('do start'))
  t.is(harness.node.runs(), nameOf(first), 'the installed release stays without its quorum')
  t.is(harness.deployer.state.op?.state ?? 'idle', 'waiting')
  t.is((await harness.node.why(nameOf(second))).first, 'signatures')
})

test('an abort just before the cutover prevents it', async (t) => {
  const harness = await running(t)
  const abort = makeControl(network.id, idOfStatement(second), { action: 'abort' })
  harness.deployer.beforeAppend = async (lines) => {
    const isTurn = lines.some((line) => line.tag === 'edge' && line.edge === 7)
    if (isTurn) await harness.deliver(signControl(network.id, abort))
  }
  await harness.deliver(second)
  await harness.run(HOUR)
  t.absent(harness.actions.includes('do start'))
  t.is(harness.deployer.state.op, null)
  const status = await harness.node.status()
  t.alike(status.quarantine, [
    { release: nameOf(second), why: 'fleet', code: 'HALTED', reason: 'aborted', retryMs: null }
  ])
})

test('S47 clock skew raises an alarm and blocks upgrades until corrected', async (t) => {
  const harness = await running(t)
  harness.gossip.skewMs = 2 * HOUR
  await harness.deliver(second)
  await harness.run(10 * MINUTE)
  t.is(harness.node.runs(), nameOf(first))
  t.ok((await harness.node.status()).alarms.includes('CLOCK_SKEW'))
  harness.gossip.skewMs = null
  harness.gossip.changed('peers')
  await harness.run(HOUR)
  t.is(harness.node.runs(), nameOf(second))
})

test('a crashing version is rolled back, reported and quarantined', async (t) => {
  const harness = await running(t)
  harness.deployer.broken.add(nameOf(second))
  await harness.deliver(second)
  await harness.run(HOUR)
  t.is(harness.node.runs(), nameOf(first))
  const report = harness.logged.findLast(({ event }) => event === 'report')
  t.alike([report?.facts['result'], report?.facts['why']], ['failed', 'own'])
  t.ok((await harness.node.status()).quarantine.some(({ why }) => why === 'own'))
  const {
    row,
    text,
    release: blamed
  } = harness.logged.findLast(({ event }) => event === 'blame')!.facts
  t.alike([row, blamed], ['regression-returned', nameOf(second)])
  t.alike((await harness.node.why(nameOf(second))).decision, { row, text })
})

test('an operator’s hold is journaled, kept over a restart, and lifted', async (t) => {
  const harness = await running(t)
  t.is(await harness.node.hold(), true)
  t.is(await harness.node.hold(), false, 'already held')
  await harness.deliver(second)
  await harness.run(HOUR)
  t.is(harness.node.runs(), nameOf(first))
  const { next, state } = await harness.node.status()
  t.alike([next?.release, state], [nameOf(second), 'waiting'], 'the release is still fetched')
  t.is(await codeOf(harness.node.apply(nameOf(second))), 'HELD')
  await harness.close()
  harness.deployer.recover(false)
  const after = await openNode(t, network, { before: harness })
  t.is((await after.node.status()).held, true)
  await after.node.attach()
  await after.node.unhold()
  await after.run(HOUR)
  t.is(after.node.runs(), nameOf(second))
})

test('invalid operator commands are refused with a code', async (t) => {
  const harness = await running(t)
  t.is(await codeOf(harness.node.rollback()), 'ROLLBACK_REFUSED')
  t.is(await codeOf(harness.node.apply(nameOf(first))), 'NOTHING_TO_DO')
  t.is(await codeOf(harness.node.apply('abcdef')), 'USAGE')
  t.is(await codeOf(harness.node.apply(nameOf(first).slice(0, 5))), 'USAGE', 'prefix too short')
  t.is(await codeOf(harness.node.why('abcdef')), 'USAGE')
  t.is((await harness.node.why(nameOf(first).slice(0, 6))).state, 'running')
  const emitted: string[] = []
  const unsubscribe = harness.node.onEvent((event) => emitted.push(event))
  await harness.deliver(second)
  await harness.run(HOUR)
  t.ok(emitted.includes('edge') && emitted.includes('rollout'))
  unsubscribe()
  emitted.length = 0
  const back = await harness.node.rollback()
  t.alike(back, { from: nameOf(second), to: nameOf(first), leaves: null })
  await settle()
  t.is(harness.node.runs(), nameOf(first))
  t.alike(emitted, [], 'no events after unsubscribing')
})

test('at level stage a first release that waits raises no alarm', async (t) => {
  const harness = await openNode(t, network, { level: 'stage' })
  await harness.node.attach()
  await harness.deliver(network.first, first)
  await harness.run(HOUR)
  const { running: installed, state, worst } = await harness.node.status()
  t.alike([installed, state, worst], [null, 'waiting', null])
})

test('at level stage a release waits for operator approval', async (t) => {
  const before = await running(t)
  await before.close()
  before.deployer.recover(true)
  const harness = await openNode(t, network, { before, level: 'stage' })
  await harness.node.attach()
  await harness.deliver(second)
  await harness.run(HOUR)
  t.is(harness.node.runs(), nameOf(first))
  t.is(harness.deployer.state.op?.state, 'waiting', 'fetched and staged')
  t.alike(await harness.node.apply(''), { release: nameOf(second), waits: null })
  await harness.run(HOUR)
  t.is(harness.node.runs(), nameOf(second))
})

test('feed blocks are validated as statements, and junk is rejected', async (t) => {
  const harness = await running(t)
  const onBlock = harness.store.blockListener!
  t.is(await onBlock(idOf(9), 0, wire(second)), true)
  t.is(await onBlock(idOf(9), 1, Uint8Array.of(1, 2, 3)), false)
  harness.store.alarmListener!({
    code: 'FEED_FORK',
    text: 'one index, two blocks',
    feed: idOf(9)
  } as never)
  t.ok((await harness.node.status()).alarms.includes('FEED_FORK'))
})

test('a closed node ignores all input', async (t) => {
  const harness = await running(t)
  await harness.close()
  await harness.close()
  await harness.deliver(second)
  harness.deployer.tell({ tag: 'exited', slot: 'a', restarting: false })
  await harness.run(HOUR)
  t.alike(harness.actions, [])
  t.is(harness.clock.step(Infinity), false, 'no timer is left')
})

test('modified release files raise an alarm after the next start', async (t) => {
  const harness = await openNode(t, network)
  await harness.deliver(network.first, first)
  await harness.node.attach()
  await harness.run(20 * MINUTE)
  t.is(harness.node.runs(), nameOf(first))
  t.alike((await harness.node.status()).alarms, [])
  await harness.close()
  harness.deployer.changed.add(nameOf(first))
  harness.deployer.recover(true)
  const after = await openNode(t, network, { before: harness })
  await after.node.attach()
  await after.run(2 * MINUTE)
  t.alike((await after.node.status()).alarms, ['HASH_MISMATCH'])
  t.is(after.node.runs(), nameOf(first), 'the app keeps running')
})

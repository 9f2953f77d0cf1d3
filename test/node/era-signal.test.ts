// A date that is left to the fleet, on real nodes that hear each other's censuses: all of them lock
// it in, or none does, and who is cut off with a part of the fleet decides nothing.
import test, { type TestContext } from 'brittle'
import { DAY, HOUR, MINUTE } from '../../lib/base/units.ts'
import type { EraPorts } from '../../lib/node/eras/ports.ts'
import type { Era } from '../../lib/records/authority/era.ts'
import type { Statement } from '../../lib/records/authority/statement.ts'
import { readPolicyFile } from '../../lib/rollout/plan/file.ts'
import { toName } from '../../lib/trust/names.ts'
import {
  foundNetwork,
  headUnder,
  idOfStatement,
  makeEra,
  makeRelease,
  nodePair,
  signEra,
  signRelease,
  testNowMs
} from '../tools/people.ts'
import { Box } from './box.ts'

const network = foundNetwork({ membership: 'open' })
const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 1 })
const first = signRelease(network.id, makeRelease(network.id, { seq: 1, label: '1.0.0', policy }))
const atMs = testNowMs + 74 * HOUR
const terms = { noticeMs: 72 * HOUR, thresholdPpm: 700_000, censuses: 2 }

function say(fields: Partial<Era>): Statement {
  const head = headUnder(1, network.id)
  return signEra(network.id, makeEra(network.id, { head, name: 'mesh-2', ...terms, ...fields }))
}

/** A machine whose release supports the era, or does not. */
function apps(supported: boolean): EraPorts {
  return {
    supportedBy: () => Promise.resolve(supported ? ['mesh-2'] : []),
    counters: () => Promise.resolve({}),
    tell: () => Promise.resolve()
  }
}

/** Nodes that run since shortly before the fleet has to decide. */
async function fleet(t: TestContext, supported: readonly boolean[]): Promise<readonly Box[]> {
  const boxes: Box[] = []
  for (const [n, isAble] of supported.entries()) {
    const wants = { pair: nodePair(n + 1) }
    const startMs = atMs - DAY - 6 * HOUR
    const it = await Box.open(network, { eras: apps(isAble), wants, startMs })
    t.teardown(() => it.close())
    await it.take(network.first, first)
    await it.node.attach()
    await it.run(20 * MINUTE)
    t.is(it.node.runs(), toName(idOfStatement(first)))
    await it.take(say({}), say({ action: 'date', seq: 2, at: atMs, onShort: 'postpone' }))
    boxes.push(it)
  }
  return boxes
}

/** Some hours, in which those of a side hear each other and nobody else. */
async function live(sides: readonly (readonly Box[])[], hours: number): Promise<void> {
  for (let hour = 0; hour < hours; hour++) {
    for (const side of sides) {
      const heard = side.map(({ wire }) => wire.published.length)
      for (const it of side) await it.run(HOUR)
      const words = side.flatMap(({ wire }, n) => wire.published.slice(heard[n]))
      for (const { wire } of side) for (const word of words) wire.publish(word)
    }
  }
}

async function phases(boxes: readonly Box[]): Promise<readonly (string | undefined)[]> {
  const views = boxes.map(async ({ node }) => (await node.status()).eras[0]?.phase)
  return await Promise.all(views)
}

/** The same nodes, started again when the date is there. */
async function atDate(
  t: TestContext,
  boxes: readonly Box[],
  eras: EraPorts
): Promise<readonly Box[]> {
  const again: Box[] = []
  for (const before of boxes) {
    await before.close()
    before.machine.recover(false)
    const after = await Box.open(network, { before, eras, startMs: atMs })
    t.teardown(() => after.close())
    await after.run(MINUTE)
    again.push(after)
  }
  return again
}

const patient = { timeout: 180_000 }

test('a fleet that supports an era confirms its date, and switches at it', patient, async (t) => {
  const boxes = await fleet(t, [true, true, true, false])
  await live([boxes], 5)
  t.alike(await phases(boxes), ['locked-in', 'locked-in', 'locked-in', 'locked-in'])
  const after = await atDate(t, boxes, apps(true))
  t.alike(await phases(after), ['active', 'active', 'active', 'active'])
})

test('S83: half a fleet that is cut off with its own kind confirms nothing', patient, async (t) => {
  const boxes = await fleet(t, [true, true, false, false])
  await live([boxes], 2)
  t.alike(await phases(boxes), ['signalling', 'signalling', 'signalling', 'signalling'])
  await live([boxes.slice(0, 2), boxes.slice(2)], 5)
  t.alike(await phases(boxes), ['signalling', 'signalling', 'signalling', 'signalling'])
  const after = await atDate(t, boxes, apps(true))
  t.alike(await phases(after), ['postponed', 'postponed', 'postponed', 'postponed'])
})

// One whole node in a box that is a control: it enrols, starts anew what it runs, and says so; and
// what breaks by itself after its trial is told.
import test, { type TestContext } from 'brittle'
import { toHex } from '../../lib/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../lib/base/units.ts'
import type { Policy } from '../../lib/records/authority/policy.ts'
import type { Statement } from '../../lib/records/authority/statement.ts'
import { readPolicyFile } from '../../lib/rollout/plan/file.ts'
import { toName } from '../../lib/trust/names.ts'
import { foundNetwork, idOfStatement, makeRelease, nodePair, signRelease } from '../tools/people.ts'
import { Box } from './box.ts'

const network = foundNetwork({ membership: 'open' })
const small = readPolicyFile({ plan: 'small' }, { nodes: 1 }).policy
/** A millionth of the places goes first: this node is a control for hours. */
const staged = readPolicyFile(
  {
    plan: 'custom',
    stages: [
      { share: '0.0001%', bake: '8h' },
      { share: 100, bake: '1h' }
    ],
    jitter: 0,
    prefetch: '1s',
    shadow: { policy: 'off' },
    gate: { control: 'sham-restart' }
  },
  { nodes: 1 }
).policy

function release(seq: number, policy: Policy): Statement {
  const body = makeRelease(network.id, { seq, label: `${seq}.0.0`, policy })
  return signRelease(network.id, body)
}

const first = release(1, small)
const second = release(2, staged)
const nameOf = (statement: Statement): string => toName(idOfStatement(statement))

/** A node that runs the first release and hears of the second. */
async function control(t: TestContext, wants: Parameters<typeof Box.open>[1] = {}): Promise<Box> {
  const it = await Box.open(network, wants)
  t.teardown(async () => await it.close())
  await it.take(network.first, first)
  await it.node.attach()
  await it.run(20 * MINUTE)
  it.deeds.length = 0
  await it.take(second)
  return it
}

test('a control enrols in its journal before it restarts, and keeps its version', async (t) => {
  const it = await control(t)
  await it.run(2 * MINUTE)
  const begun = it.deeds.indexOf('journal 4')
  t.ok(begun > 0, it.deeds.join(', '))
  t.ok(it.deeds.lastIndexOf('journal rollout', begun) >= 0, 'the enrolment is durable first')
  t.is(it.node.runs(), nameOf(first))
  const on = await it.node.status()
  t.alike([on.state, on.restarted?.state, on.treatment], ['trial', 'running', null])
  t.ok((await it.node.why(null)).conditions.some(({ text }) => text.includes('a control')))
  await it.run(HOUR)
  const after = await it.node.status()
  t.alike([after.state, after.attempts.length, after.quarantine.length], ['waiting', 1, 0])
  const [said] = it.pool.reporters(toHex(idOfStatement(second)))
  t.alike([said?.arm, said?.live.result, said?.live.seq], ['control', 'ok', 3])
  t.alike(it.failures, [])
})

test('a daemon that dies at any edge of a restart leaves the app as it was', async (t) => {
  for (const edge of [4, 6, 13, 14, 15, 16, 17]) {
    const before = await control(t)
    before.machine.beforeAppend = (lines) => {
      const isIt = lines.some(
        (line) => line.tag === 'edge' && line.edge === edge && line.from?.release === line.release
      )
      if (isIt) throw new Error('the power went')
    }
    await before.run(HOUR)
    t.is(before.failures.length, 1, `died at edge ${edge}`)
    await before.close()
    before.machine.beforeAppend = () => {}
    before.machine.recover(false)
    const after = await Box.open(network, { before, startMs: before.clock.wallMs() })
    t.teardown(async () => await after.close())
    await after.node.attach()
    await after.run(2 * HOUR)
    t.is(after.node.runs(), nameOf(first))
    const { a, b } = after.machine.slots
    t.is([a, b].filter((slot) => slot !== null).length, 1, 'one process')
    t.alike(after.failures, [])
    const [said] = after.pool.reporters(toHex(idOfStatement(second)))
    t.is(said?.live.result ?? 'ok', 'ok')
  }
})

test('an operator who refuses, or holds, keeps the process that runs', async (t) => {
  const refusing = await control(t, { wants: { refusesRestart: true } })
  await refusing.run(HOUR)
  t.is(refusing.deeds.filter((deed) => deed === 'do start').length, 0)
  t.is(refusing.pool.reporters(toHex(idOfStatement(second))).length, 0, 'in no arm')
  const holding = await control(t)
  await holding.node.hold()
  await holding.run(HOUR)
  t.is(holding.deeds.filter((deed) => deed === 'do start').length, 0)
})

test('a version that breaks by itself after its trial has failed', async (t) => {
  const it = await Box.open(network, { wants: { pair: nodePair(2) } })
  t.teardown(async () => await it.close())
  await it.take(network.first, first)
  await it.node.attach()
  await it.run(20 * MINUTE)
  const next = release(2, small)
  await it.take(next)
  await it.run(30 * MINUTE)
  t.is(it.node.runs(), nameOf(next))
  t.is((await it.node.status()).state, 'idle', 'its trial is over')
  const said = () => it.pool.reporters(toHex(idOfStatement(next)))[0]?.live
  t.is(said()?.result, 'ok')
  const slot = it.machine.slots.a === null ? 'b' : 'a'
  for (let i = 0; i < 3; i++) {
    it.machine.tell({ tag: 'exited', slot, restarting: true })
    await it.run(SECOND)
  }
  t.alike([said()?.result, said()?.cause], ['fail', 'crash-loop'])
  t.is(it.node.runs(), nameOf(next), 'only the fleet takes it back now')
})

import test, { type TestContext } from 'brittle'
import { startMeasuredNode } from '../../support/fleet/measured-node.ts'
import { isSettled, phaseOf } from '../../support/fleet/test-fleet.ts'
import { skip } from '../../support/host/shadow-fixture.ts'

const options = { timeout: 600_000, skip }
const handover = { class: 'exclusive', proxy: 'bytes', warm: 1, observe: 1, drainMax: 3 }
const kinds = { rows: { is: 'durable' } }
const writes = (result: object) => ['sh', '-c', `echo '${JSON.stringify(result)}' >"$OTA_RESULT"`]
const check = (schema: number) => ({ run: writes({ schema, kinds: { rows: { count: 0 } } }) })

/** Publishes a release that migrates the state and fails some requests. */
async function stopMigratedRelease(t: TestContext, state: object, migrate: object) {
  const firstOta = { handover, state: { class: 'snapshot', schema: 1, kinds }, check: check(1) }
  const node = await startMeasuredNode(t, { firstOta })
  const ota = {
    handover,
    state: { class: 'snapshot', schema: 2, from: [1], kinds, ...state },
    check: check(2),
    migrate: { run: writes({ schema: 2 }), ...migrate }
  }
  const release = await node.release({ errorShare: 0.3, ota }, {}, 'stateful')
  const phase = () => phaseOf(node.member, release) ?? ''
  await node.waitFor('the end', () => ['halted', 'stalled', 'completed'].includes(phase()))
  return { ...node, phase: phase() }
}

test('a regression is rolled back through the down migration', options, async (t) => {
  const node = await stopMigratedRelease(t, { downTo: [1] }, { down: writes({ schema: 1 }) })
  t.is(
    await node.states(),
    'measuring regressed verifying retrying measuring regressed verifying failed'
  )
  t.is(node.phase, 'halted')
  t.ok(isSettled({ label: '1.0.0' })(node.member))
})

test('a regression does not justify losing writes', options, async (t) => {
  const node = await stopMigratedRelease(t, { lossOk: true }, {})
  t.is(await node.states(), 'measuring measuring')
  t.is(node.member.status?.analysis?.decidedBy, 'gross-without-rollback')
  t.is(node.phase, 'stalled', 'no other node would take the release')
  t.is(node.member.status?.running?.label, '2.0.0')
})

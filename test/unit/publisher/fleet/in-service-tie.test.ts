/** When the nodes that answer may decide which release `status` shows in service. */
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { HOUR, SECOND } from '../../../../lib/core/base/units.ts'
import { withLastingBlock } from '../../../../lib/core/records/authority/pace-extension.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { channelReleases } from '../../../../lib/core/rollout/state/release-facts.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { isCompletedOnMostNodes } from '../../../../lib/publisher/fleet/rollout-observer.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'
import { makeRow } from '../../../support/publisher/dashboard/samples.ts'

/** Three nodes that have signed the completion of a release, and the rows of their answers. */
function completed(open: boolean) {
  const fleet = new SimulatedFleet({ nodes: 3, open })
  const plan = compilePlan('fast', { nodes: 3 })
  fleet.installFirst(plan, 5 * SECOND)
  const id = fleet.release(2, { ...plan, ext: withLastingBlock(plan.ext) })
  fleet.run(HOUR, () => fleet.pool.finalVerdicts(toHex(id)).completed.length === 3)
  const rows = fleet.nodes.map(({ key }) => makeRow(toZ32(key), { release: toZ32(id) }))
  const decides = (nodes: typeof rows) => {
    const facts = channelReleases(fleet.trustState, 'stable').find(({ hex }) => hex === toHex(id))
    return isCompletedOnMostNodes(fleet, facts!, nodes)
  }
  return { fleet, id, rows, decides }
}

test('a release is in service if most answering nodes run it and have signed its completion', (t) => {
  const { fleet, id, rows, decides } = completed(true)
  const [a, b, c] = [rows[0]!, rows[1]!, rows[2]!]
  t.ok(decides([a, b, { ...c, release: 'other' }]))
  t.absent(decides([a, { ...b, release: 'other' }]), 'half is no majority')
  t.absent(decides([a, { ...b, key: 'x' }, { ...c, key: 'y' }]), 'most have not signed')
  t.absent(decides(rows.map((row) => ({ ...row, state: 'offline' }))), 'none answers')
  fleet.control(id, { action: 'abort' })
  t.absent(decides(rows), 'an abort stands')
})

test('in a private network only the verdicts decide', (t) => {
  const { rows, decides } = completed(false)
  t.absent(decides(rows))
})

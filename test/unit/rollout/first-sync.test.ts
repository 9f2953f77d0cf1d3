import test from 'brittle'
import { decide } from '../../../lib/rollout/decide/decide.ts'
import { compilePlan } from '../../../lib/rollout/plan/presets.ts'
import { TestFleet } from '../../support/rollout/test-fleet.ts'

/** The decision of an empty node that has just received these releases. */
function decideWith(seqs: readonly number[], isSynced: boolean) {
  const fleet = new TestFleet({ nodes: 3 })
  for (const seq of seqs) fleet.release(seq, compilePlan('auto', { nodes: 3 }))
  const input = fleet.inputOf(fleet.nodes[0]!)
  const network = { ...input.network, changedMs: fleet.nowMs, settledSince: () => isSynced }
  return decide({ ...input, network })
}

test('an empty node does not take the first release it receives for the only one', (t) => {
  for (const seqs of [[4], [3, 4]]) {
    const { act, completed } = decideWith(seqs, false)
    t.alike([act.tag, completed], ['wait', []], `releases ${seqs.join()}`)
    const synced = decideWith(seqs, true)
    t.alike([synced.act.tag, synced.completed], ['fetch', []])
  }
  t.is(decideWith([1], false).act.tag, 'fetch', 'a new channel installs at once')
})

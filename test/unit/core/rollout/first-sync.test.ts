import test from 'brittle'
import { inServiceExtension } from '../../../../lib/core/records/authority/release-extensions.ts'
import { decide } from '../../../../lib/core/rollout/decide/decide.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'
import { idOf } from '../../../support/core/statements.ts'

/** The decision of an empty node that has just received these releases. */
function decideWith(seqs: readonly number[], isSynced: boolean, missing = '') {
  const fleet = new SimulatedFleet({ nodes: 3 })
  const completed = missing === 'named' ? [idOf(9)] : []
  const ext = inServiceExtension({ completed, halted: [] })
  for (const seq of seqs) fleet.release(seq, compilePlan('auto', { nodes: 3 }), { ext })
  const input = fleet.inputOf(fleet.nodes[0]!)
  const network = {
    ...input.network,
    changedMs: fleet.nowMs,
    settledSince: () => isSynced,
    lacksStatements: () => missing === 'newer'
  }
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

test('an empty node waits for the statements that it knows to be missing', (t) => {
  t.is(decideWith([1], true, 'newer').act.tag, 'wait')
  t.is(decideWith([4], true, 'named').act.tag, 'wait')
})

import test from 'brittle'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import type { NodeFacts } from '../../../../lib/core/problems/facts.ts'
import { listProblems } from '../../../../lib/core/problems/list.ts'
import { statusReason } from '../../../../lib/core/records/status-reason.ts'
import { makeRow } from '../../../support/publisher/dashboard/samples.ts'

const releases = [
  { release: 'three', label: '1.0.0', hasSelector: false, rollsBack: 'two' },
  { release: 'two', label: '2.0.0', hasSelector: false },
  { release: 'one', label: '1.0.0', hasSelector: false }
]

function firstProblem(release: string, outcome: 'completed' | null, node: NodeFacts) {
  const rollout = { release, outcome, retrying: new Set<string>() }
  const inService = { release, forMs: 0 }
  const channel = { channel: 'stable', releases, rollout, inService, nodes: [node] }
  const [{ text, remedies } = { text: '', remedies: [] }] = listProblems({ channels: [channel] })
  return { text, command: remedies[0]?.command }
}

test('a finding against a rollback names the command that goes forward again', (t) => {
  const finding = { state: 'regressed', text: 'regression in errors' }
  const errors = { outcome: 'failed', count: 90, requests: 100, spanMs: MINUTE, usualPpm: 0 }
  const regression = { state: 'regressed', attempt: 1, finding: finding.text }
  for (const faults of [{ finding }, { finding, regression }, { finding, errors }])
    for (const outcome of ['completed', null] as const) {
      const node = makeRow('a', { release: 'three', target: 'three', faults })
      t.is(firstProblem('three', outcome, node).command, 'ota-publish rollback --to two --force')
    }
})

test("an operator's rollback that leaves no app blames no release, and names apply --now", (t) => {
  const node = makeRow('a', {
    release: 'one',
    state: 'failed',
    reason: statusReason('TAKE_BACK_FAILED', 'any words', { kind: 'operator-rollback' }),
    faults: { unexplained: { release: 'two' } }
  })
  t.alike(firstProblem('two', 'completed', node), {
    text: "1.0.0 does not start after the operator's rollback from 2.0.0, and the node keeps trying it",
    command: 'ota-node apply two --now'
  })
})

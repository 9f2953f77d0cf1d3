import test from 'brittle'
import { listProblems } from '../../../../lib/core/problems/list.ts'
import { statusReason } from '../../../../lib/core/records/status-reason.ts'
import { makeRow } from '../../../support/publisher/dashboard/samples.ts'

function commandsFor(more: object): readonly string[] {
  const reason = statusReason('QUARANTINED', 'the program reported a failure: crash')
  const node = makeRow('app', { kind: 'library', state: 'failed', target: 'two', reason, ...more })
  const channel = {
    channel: 'stable',
    releases: ['two', 'one'].map((release) => ({ release, label: release, hasSelector: false })),
    rollout: { release: 'two', outcome: null, retrying: new Set<string>() },
    inService: { release: 'one', forMs: Infinity },
    nodes: [node]
  }
  const problems = listProblems({ channels: [channel] })
  return problems.flatMap(({ remedies }) => remedies.map(({ command }) => command))
}

test('the advice for a program with the library never names ota-node', (t) => {
  t.ok(commandsFor({}).some((command) => command.startsWith('ota-publish why ')))
  const withheld = commandsFor({ withholdsFailures: true })
  t.ok(withheld.includes('ota-publish nodes'))
  t.absent(withheld.some((command) => /ota-node|why/.test(command)))
})

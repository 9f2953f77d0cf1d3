// Where each view shows the outlook, and that it explains a halt once.
import test from 'brittle'
import { forOperator } from '../../../../lib/cli/node/views/operator-hints.ts'
import { statusLines } from '../../../../lib/cli/publish/commands/status.ts'
import { remedy, type Outlook, type Problem } from '../../../../lib/core/problems/problem.ts'
import { emptyView } from '../../../../lib/core/rollout/decide/rollout-view.ts'
import type { NodeStatus } from '../../../../lib/daemon/status/node-status.ts'
import { currentEvents } from '../../../../lib/publisher/dashboard/events.ts'
import { webhookBody } from '../../../../lib/publisher/dashboard/webhook-formats.ts'
import { haltEvidence } from '../../../../lib/publisher/fleet/rollout-state.ts'
import { makeFleet, makeProblem } from '../../../support/publisher/dashboard/samples.ts'

const abort = remedy('to end this rollout', { kind: 'abort', release: 'two' })
const needed: Outlook = {
  needsPerson: true,
  reason: 'it failed on a',
  cause: 'failed',
  text: '2.0.0 needs a person: it failed on a\u001b[2J',
  remedies: [remedy('to publish a fix', { kind: 'release', channel: 'stable' }), abort]
}
const failure: Problem = {
  ...makeProblem('a'),
  kind: 'failed',
  severity: 'warning',
  text: '2.0.0 failed: THE CAUSE'
}

function halted(...problems: readonly Problem[]) {
  const fleet = makeFleet('halted')
  const clauses = [
    { kind: 'verdict', text: '2.0.0 was halted' },
    { kind: 'advice', text: 'THE CAUSE; abort' }
  ] as const
  const summary = `${clauses.map(({ text }) => text).join('; ')}.`
  const processes = [{ name: 'web', checks: ['probe'], text: 'a probe' }] as const
  const rollout = { ...fleet.rollouts[0]!, outlook: needed, summary, clauses, processes }
  return { ...fleet, problems, rollouts: [rollout] }
}

const times = (text: string, part: string): number => text.split(part).length - 1

test('status has the outlook between critical problems and warnings', (t) => {
  t.alike(statusLines(halted(makeProblem('b'), failure)).slice(1, 5), [
    'PROBLEM     b: 25.0 % of requests fail on 2.0.0',
    'outlook     2.0.0 needs a person: it failed on a\\u{1b}[2J',
    '              to publish a fix, run: ota-publish release DIR',
    'problem     a: 2.0.0 failed: THE CAUSE'
  ])
})

test('the cause of a halt is told once', (t) => {
  const fleet = halted(failure)
  const text = statusLines(fleet).join('\n')
  t.alike([times(text, 'THE CAUSE'), times(text, 'ota-publish'), times(text, 'a probe')], [1, 1, 0])
  const event = currentEvents(fleet, fleet).find((one) => one.event === 'halted')!
  t.is(event.outlook, needed)
  const chat = JSON.parse(webhookBody('slack', event)).text as string
  t.is(times(chat, 'THE CAUSE'), 1)
  t.ok(
    /: halted\. 1 of 1 node serving\. 2\.0\.0 needs a person: .*; to publish a fix: ota-publish release DIR/.test(
      chat
    )
  )
})

test('lost canaries are the cause of their halt', (t) => {
  const view = { ...emptyView, small: true, canaries: 2 }
  const obstacle = { kind: 'lost', nodes: { names: [], keys: [], count: 2 } } as const
  const lost = '2 canaries stopped answering after they installed it'
  t.is(haltEvidence({ ...view, waits: [obstacle] }, null), lost)
  t.is(haltEvidence({ ...view, waits: [obstacle], small: false }, null), lost)
  t.is(haltEvidence(view, null), 'no result from 2 canaries', 'once they are back')
})

const commands = (...remedies: Outlook['remedies']) => {
  const status = { isPublic: true, problems: [], outlook: { ...needed, remedies } }
  return forOperator(status as unknown as NodeStatus).outlook?.remedies.map((one) => one.command)
}

test('an operator without keys is not given an alternative in place of the recommendation', (t) => {
  const unhold = remedy('to let it install it', { kind: 'node-unhold' })
  t.alike(commands(abort, unhold), ['ota-node why'])
  t.alike(commands(unhold, abort), ['ota-node unhold'])
})

const eventsOf = (state: string, outlook: Outlook) => {
  const fleet = makeFleet(state)
  return currentEvents({ ...fleet, rollouts: [{ ...fleet.rollouts[0]!, outlook }] }, fleet)
}

test('the webhook tells of a brake, and of no stall that ends by itself', (t) => {
  const text = '2.0.0 needs a person: ben has blocked it: "it loses writes"'
  const [braked] = eventsOf('hold', { ...needed, cause: 'brake', text })
  const chat = JSON.parse(webhookBody('slack', braked!)).text as string
  t.ok(chat.includes(`: blocked. 1 of 1 node serving. ${text}; `), chat)
  const waiting = { ...needed, needsPerson: false, cause: 'outage', remedies: [] } as const
  t.alike([eventsOf('stalled', waiting).length, eventsOf('stalled', needed).length], [0, 1])
})

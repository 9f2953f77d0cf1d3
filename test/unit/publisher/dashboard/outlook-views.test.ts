// Where each view shows the outlook, and that it explains a halt once.
import test from 'brittle'
import { forOperator } from '../../../../lib/cli/node/views/operator-hints.ts'
import { statusLines } from '../../../../lib/cli/publish/commands/status.ts'
import { OutlookPrinter } from '../../../../lib/cli/publish/output/outlook-printer.ts'
import { Output } from '../../../../lib/cli/shared/output.ts'
import { remedy } from '../../../../lib/core/problems/remedy.ts'
import type { Outlook, Problem } from '../../../../lib/core/problems/types.ts'
import { emptyView } from '../../../../lib/core/rollout/decide/rollout-view.ts'
import type { NodeStatus } from '../../../../lib/daemon/status/node-status.ts'
import { currentEvents } from '../../../../lib/publisher/dashboard/events.ts'
import { webhookBody } from '../../../../lib/publisher/dashboard/webhook-formats.ts'
import { findAwaited, RequestCounts } from '../../../../lib/publisher/fleet/awaited-evidence.ts'
import { haltEvidence } from '../../../../lib/publisher/fleet/rollout-state.ts'
import { makeFleet, makeProblem, makeRow } from '../../../support/publisher/dashboard/samples.ts'
import { joinClauses } from '../../../../lib/publisher/dashboard/page/wording.ts'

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
  const summary = joinClauses(clauses)
  const processes = [{ name: 'web', checks: ['probe'], text: 'a probe' }] as const
  const rollout = { ...fleet.rollouts[0]!, outlook: needed, summary, clauses, processes }
  return { ...fleet, problems, rollouts: [rollout] }
}

const times = (text: string, part: string): number => text.split(part).length - 1

test('status has the outlook between critical problems and warnings', (t) => {
  t.alike(statusLines(halted(makeProblem('b'), failure)).slice(0, 6), [
    'PROBLEM     b: 25.0 % of requests fail on 2.0.0',
    '              to stop 2.0.0: ota-publish abort two',
    'outlook     2.0.0 needs a person: it failed on a\\u{1b}[2J',
    '              to publish a fix, run: ota-publish release DIR',
    '              or, to end this rollout, run: ota-publish abort two',
    'problem     a: 2.0.0 failed: THE CAUSE'
  ])
})

test('the cause of a halt is told once', (t) => {
  const fleet = halted(failure)
  const text = statusLines(fleet).join('\n')
  t.alike([times(text, 'THE CAUSE'), times(text, 'abort'), times(text, 'a probe')], [1, 1, 0])
  const event = currentEvents(fleet, fleet).find((one) => one.event === 'halted')!
  t.is(event.outlook, needed)
  const chat = JSON.parse(webhookBody('slack', event)).text as string
  t.is(times(chat, 'THE CAUSE'), 1)
  t.ok(
    /: halted\. 2\.0\.0 needs a person: .*; to publish a fix: ota-publish release DIR/.test(chat)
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

test('a log gets the outlook when a new wait has lasted, or a person is needed', (t) => {
  const lines: string[] = []
  const stream = { write: (text: string) => lines.push(text.trim()) }
  const flags = { json: false, long: false, quiet: false, verbose: false, progress: true }
  const out = new Output(stream, stream, { program: 'test', ...flags })
  const printer = new OutlookPrinter(out, () => ({ releases: [] }))
  for (const [seconds, cause, text] of [
    [0, 'nodes', 'first'],
    [20, 'nodes', 'another node'],
    [25, 'verdict', 'brief'],
    [30, 'outage', 'outage'],
    [45, 'outage', 'outage'],
    [46, 'failed', 'needed'],
    [47, 'nodes', 'again']
  ] as const) {
    const outlook = { needsPerson: cause === 'failed', cause, text, reason: text, remedies: [] }
    const fleet = { ...makeFleet('filling'), atMs: seconds * 1_000 }
    printer.print({ problems: [], rollouts: [{ channel: 'stable', outlook }], fleet })
  }
  t.alike(
    lines,
    ['first', 'outage', 'needed', 'again'].map((text) => `outlook  ${text}`)
  )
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

test('a count of requests that falls says why', (t) => {
  const counts = new RequestCounts()
  const say = (requests: number, release = 'two') => {
    const awaits = { kind: 'requests', requests, needed: 1_000, leftMs: null }
    const nodes = [makeRow('a', { release, pace: { requestsPerHour: 0, awaits } })]
    return findAwaited(nodes, release, new Set('a'), counts.observe({ nodes, release })).text
  }
  t.alike([say(400), say(865)], ['a: 400 of 1,000 requests', 'a: 865 of 1,000 requests'])
  t.ok(say(282)?.startsWith('a: 282 of 1,000 requests (counted anew'))
  t.ok(say(500)?.includes('counted anew'), 'a log may have skipped the fall')
  t.is(say(10, 'three'), 'a: 10 of 1,000 requests')
})

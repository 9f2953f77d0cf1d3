/** Text for people says each thing once, and only what is true. */
import test from 'brittle'
import { countLine, nodeTable } from '../../../../lib/cli/publish/output/nodes.ts'
import { Output } from '../../../../lib/cli/shared/output.ts'
import { shownProcessName, withNodeName } from '../../../../lib/publisher/dashboard/page/wording.ts'
import { planValues } from '../../../../lib/publisher/drafts/read-plan.ts'
import { makeFleet, makeReport, makeRow } from '../../../support/publisher/dashboard/samples.ts'
import { remedy } from '../../../../lib/core/problems/problem.ts'
import { statusReason } from '../../../../lib/core/records/status-reason.ts'
import { buildNodeRows } from '../../../../lib/publisher/fleet/node-rows.ts'

const fleetOf = (...names: readonly string[]) =>
  makeFleet(
    'baking',
    names.map((name, index) => makeRow(name, { key: String(index + 1).repeat(52) }))
  )

function openOutput(): { out: Output; lines: string[] } {
  const lines: string[] = []
  const stream = { write: (text: string) => lines.push(text.trim()) }
  const flags = { json: false, long: false, quiet: false, verbose: false, progress: true }
  return { out: new Output(stream, stream, { program: 'test', ...flags }), lines }
}

test('a hint names the node only if the name is plain and unique', (t) => {
  const why = remedy('to see it', { kind: 'why', node: '11111111' })
  t.is(withNodeName(why, fleetOf('web-1', 'web-2')), 'ota-publish why web-1')
  for (const names of [['web', 'Web'], ['a; reboot'], ['--all'], ['222222', 'b'], ['web', 'wеb']])
    t.is(withNodeName(why, fleetOf(...names)), why.command, names.join())
  t.is(withNodeName(why, { ...fleetOf('web-1'), sample: true }), why.command)
  const revoke = remedy('to remove it', { kind: 'revoke', node: '11111111' })
  t.is(withNodeName(revoke, fleetOf('web-1')), 'ota-publish revoke 11111111')
})

test('a node that its operator has rolled back is not listed as held', (t) => {
  const nodes = ['operator', 'hold'].map((code) =>
    makeRow(code, { state: 'held', reason: statusReason(code, '') })
  )
  t.is(countLine(makeFleet('baking', nodes), nodes), '2 nodes: 1 rolled back, 1 held')
})

test('the invite file is mentioned once if every node has it, and else on its row', (t) => {
  const statuses = ['a', 'b'].map((name, index) => {
    const report = makeReport({ name, hasInvite: true, reason: statusReason('hold', 'held') })
    return { key: new Uint8Array(32).fill(index), ageMs: 0, report }
  })
  const pool = { memberOf: () => ({ labels: {} }) as never, isOpen: false }
  const [a, b] = buildNodeRows({ statuses, census: [], releases: [], pool, nowMs: 0, ageMaxMs: 1 })
  t.is(a?.detail, 'held; still has its invite file')
  t.ok(nodeTable([a!, b!], false)[1]?.endsWith('held'))
  t.is(nodeTable([a!, b!], false).filter((line) => line.includes('invite')).length, 1)
  t.ok(nodeTable([a!, makeRow('c')], false)[1]?.includes('invite'))
})

test('a node in its shadow run is not counted as upgrading', (t) => {
  const awaits = { kind: 'shadow', requests: 0, needed: 0, leftMs: null }
  const nodes = [
    makeRow('a', { state: 'upgrading', pace: { requestsPerHour: 0, awaits } }),
    makeRow('b', { state: 'upgrading' })
  ]
  t.is(countLine(makeFleet('baking', nodes), nodes), '2 nodes: 1 testing, 1 upgrading')
})

test('a program that serves no requests is not called web', (t) => {
  t.is(shownProcessName({ name: 'web', checks: ['errors'] }, [1]), 'the app')
  t.is(shownProcessName({ name: 'web', checks: [] }, [1, 2]), 'the main process')
  t.is(shownProcessName({ name: 'web', checks: ['requests'] }, [1]), 'web')
})

test('an error that quotes an argument cannot steer the terminal', (t) => {
  const { out, lines } = openOutput()
  out.end({
    ok: false,
    code: 'USAGE',
    exit: 2,
    message: 'a\u001b[2J',
    hint: '\u009b\r',
    data: null
  })
  t.alike(lines, [String.raw`test: error: a\u{1b}[2J`, String.raw`test: hint: \u{9b}\u{d}`])
})

test('a JSON plan may have the comments of ota.json', (t) => {
  const text = '// ours\n{ "plan": "a//b", /* was 2 */ "policy": 1, }'
  t.alike(planValues(Buffer.from(text), 'plan.json'), { plan: 'a//b', policy: 1 })
})

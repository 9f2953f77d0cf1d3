// Problems of machines: servers that vanish, wrong clocks, and optional parts that do not work.
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { listProblems, lostServers, unheardFleet } from '../../../../lib/core/problems/list.ts'
import { statusBodyBytesMax } from '../../../../lib/core/records/frames/status.ts'
import {
  decodeStatusReport,
  encodeStatusReport,
  type StatusReport
} from '../../../../lib/core/records/status-report.ts'
import { keyPairFromSeed } from '../../../../lib/core/trust/keys.ts'
import { StatusReporter } from '../../../../lib/net/gossip/status/status-reporter.ts'
import { ProblemEvents } from '../../../../lib/publisher/dashboard/problem-events.ts'
import { webhookBody } from '../../../../lib/publisher/dashboard/webhook-formats.ts'
import { buildNodeRows } from '../../../../lib/publisher/fleet/node-rows.ts'
import type { NodeRow } from '../../../../lib/publisher/fleet/types.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import {
  makeFleet,
  makeProblem,
  makeReport,
  makeRow
} from '../../../support/publisher/dashboard/samples.ts'
import { statusReason } from '../../../../lib/core/records/status-reason.ts'
import { remedy } from '../../../../lib/core/problems/problem.ts'

const nowMs = 1_760_000_000_000
const key = new Uint8Array(32)

interface Situation extends Partial<StatusReport> {
  readonly ageMs?: number
  readonly isMember?: boolean
  readonly isOpen?: boolean
  readonly isContested?: boolean
  readonly presence?: readonly [state: string, ageMs: number]
}

function rowOf(situation: Situation): NodeRow {
  const { ageMs = 5 * MINUTE, isMember = true, isOpen = false, presence, ...fields } = situation
  const record = presence && { state: presence[0], heardMs: nowMs - presence[1] }
  const pool = {
    isOpen,
    isContested: () => situation.isContested === true,
    memberOf: () => (isMember ? { labels: {} } : null),
    presence: new Map(record && [[toHex(key), record]])
  }
  const statuses = [
    { key, ageMs, report: decodeStatusReport(encodeStatusReport(makeReport(fields))) }
  ]
  const input = { statuses, pool, nowMs, census: [], releases: [], ageMaxMs: 26 * SECOND }
  return buildNodeRows(input as never)[0]!
}

function problemsOf(row: NodeRow) {
  const channel = { channel: 'stable', releases: [], rollout: null, inService: null, nodes: [row] }
  return listProblems({ channels: [channel] })
}

const silent = (fields: Partial<NodeRow>) =>
  makeRow('web-1', { state: 'unknown', ageMs: 2 * MINUTE, ...fields })
const textAt = (clockMs: number) => problemsOf(rowOf({ clockMs, ageMs: 20 * SECOND }))[0]?.text

test('a silent server is lost, unless it stopped, does not count or cannot give notice', (t) => {
  const cases: readonly (readonly [string, Situation, boolean])[] = [
    ['power failure', { hasStopped: false }, true],
    ['in an open network', { hasStopped: false, isMember: false, isOpen: true }, true],
    ['in a contested slot', { hasStopped: false, isMember: false, isContested: true }, true],
    ['a daemon that failed', { hasStopped: false, presence: ['left', 90 * SECOND] }, true],
    ['an older node', { presence: ['idle', HOUR] }, true],
    ['a restart', { hasStopped: false, ageMs: MINUTE }, false],
    ['shut down', { hasStopped: true }, false],
    ['its last status is on its way', { hasStopped: false, presence: ['left', MINUTE] }, false],
    ['an older node that was shut down', { presence: ['left', HOUR] }, false],
    ['an older node that gives no notice', {}, false],
    ['revoked, or a stranger', { hasStopped: false, isMember: false }, false],
    ['a library', { kind: 'library', presence: ['idle', HOUR] }, false],
    ['a day later', { hasStopped: false, ageMs: DAY }, false]
  ]
  for (const [name, situation, isLost] of cases)
    t.is(lostServers([rowOf(situation)]).length, Number(isLost), name)
  const lost = rowOf({ hasStopped: false })
  t.is(lostServers([lost])[0]?.severity, 'critical', 'the only server')
  t.is(lostServers([lost, makeRow('other')])[0]?.severity, 'warning')
  t.is(rowOf({ hasStopped: true }).detail, 'shut down; last reported: running')
})

test('a monitor that hears no server says so, unless it knows why', (t) => {
  const [gone, stopped] = [silent({ departure: 'lost' }), silent({ departure: 'stopped' })]
  const cases: readonly (readonly [string, readonly NodeRow[], number, boolean])[] = [
    ['its only peer is gone', [gone], 0, true],
    ['it never had a peer', [], 0, true],
    ['it has only a seeder', [], 1, true],
    ['one of two was shut down', [stopped, gone], 0, true],
    ['the lost server has left the list', [{ ...gone, state: 'offline', ageMs: DAY }], 1, true],
    ['all were shut down long ago', [{ ...stopped, ageMs: DAY }], 0, true],
    ['the lost server is listed itself', [{ ...gone, state: 'offline' }], 1, false],
    ['all were shut down', [stopped], 0, false],
    ['one answers', [gone, makeRow('web-2')], 1, false],
    ['its servers send no status', [silent({ kind: null })], 1, false],
    ['it has only libraries', [silent({ kind: 'library' })], 0, false]
  ]
  for (const [name, nodes, peers, isListed] of cases)
    t.is(unheardFleet({ nodes, peers, runsForMs: DAY }).length, Number(isListed), name)
  t.alike(unheardFleet({ nodes: [], peers: 0, runsForMs: MINUTE }), [], 'it has just started')

  const events = new ProblemEvents()
  const sent = Array.from({ length: 300 }, (_, second) => {
    const nodes = [{ ...gone, ageMs: second * SECOND }]
    const peers = second < 20 ? 1 : 0
    const own = peers > 0 ? [makeProblem('web-1')] : []
    const problems = [...unheardFleet({ nodes, peers, runsForMs: DAY }), ...own]
    return events.next({ ...makeFleet('completed'), peers, problems }, second * SECOND) ?? []
  }).flat()
  t.alike(
    sent.map(({ problems }) => problems?.[0]?.kind),
    ['errors', 'unheard'],
    'the webhook is told, and not that the problems have ended'
  )
  t.ok(sent[1]?.problems?.[0]?.text.includes('(missing: web-1)'))
})

test('a server signs its clock without making news of it, and a last status', async (t) => {
  const clock = new DrivenClock()
  const sent: (readonly [StatusReport, boolean])[] = []
  const source = { pair: keyPairFromSeed(key), read: makeReport, systemMs: () => clock.wallMs() }
  const reporter = new StatusReporter({ clock, log: noop, network: key }, source, (record, isNew) =>
    sent.push([decodeStatusReport(record.body), isNew])
  )
  await clock.drive(11 * MINUTE)
  reporter.leave()
  reporter.renew()
  await clock.drive(HOUR)
  t.alike(
    sent.map(([{ hasStopped }, isNew]) => [hasStopped, isNew]),
    [
      [false, true],
      [false, false],
      [true, true]
    ]
  )
  t.is(sent[2]?.[0].clockMs, clock.wallMs() - HOUR)
})

test('a clock that is more than five minutes off is listed', (t) => {
  t.is(textAt(nowMs - 5 * MINUTE), undefined, 'the age of the report does not count')
  t.ok(textAt(nowMs + 3 * HOUR)?.startsWith("its clock is 3 h ahead of this machine's"))
  t.ok(/^its clock is \S+ \S+ behind/.test(textAt(30_000) ?? ''), textAt(30_000))
})

test('optional parts are one problem, and never make a status too long', (t) => {
  const parts = [
    { part: 'tcp', number: 443, code: 'EADDRINUSE' },
    { part: 'cache', number: 0, code: 'NO_SPACE' }
  ]
  const disk = { code: 'NO_SPACE', freeBytes: 0 }
  const [first, second] = problemsOf(rowOf({ ageMs: 0, faults: { parts, disk } }))
  t.is(first?.kind, 'disk')
  t.is(second?.text, 'cannot accept peers on TCP port 443 (EADDRINUSE); the node keeps trying')
  const long = 'x'.repeat(300)
  const bytes = encodeStatusReport(
    makeReport({
      name: long,
      running: key,
      target: key,
      channel: long,
      hasStopped: true,
      rollout: { release: key, phase: long },
      reason: statusReason(long, long, { exitCode: 1, signal: long }),
      variables: { state: long, changes: Array.from({ length: 8 }, () => new Uint8Array(8)) },
      faults: {
        regression: { state: long, attempt: 1, finding: long },
        parts: Array.from({ length: 9 }, () => ({ part: long, number: 1, code: long }))
      }
    })
  )
  t.ok(bytes.byteLength <= statusBodyBytesMax && decodeStatusReport(bytes).hasStopped === true)
})

test('a command in a chat message can be copied, while a name mentions nobody', (t) => {
  const command = "systemctl restart 'ota-node@*'"
  const problems = [
    { ...makeProblem('@here'), remedies: [remedy('to apply', { kind: 'restart-service' })] }
  ]
  const event = { id: '', event: 'problems', atMs: 0, network: '', text: 'shop', problems }
  const { text } = JSON.parse(webhookBody('slack', event)) as { text: string }
  t.ok(text.endsWith(command) && text.includes('@\u200bhere'), text)
})

test('the row of a node whose app works again tells its errors in the past', (t) => {
  const errors = { outcome: 'failed', count: 50, requests: 100, spanMs: MINUTE, usualPpm: 0 }
  const others = { isUnblamed: false, shared: null, risenRoute: null, compared: null }
  const detail = (worksAgain: boolean): string => {
    const faults = { errors, diagnosis: { worksAgain, ...others } }
    return rowOf({ ageMs: SECOND, faults }).detail
  }
  t.alike([false, true].map(detail), ['50.0 % of requests fail', '50.0 % of requests failed'])
})

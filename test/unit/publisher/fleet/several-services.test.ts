// Views of a server that runs several services, or a release with several processes.
import test from 'brittle'
import { countLine, serviceNames } from '../../../../lib/cli/publish/output/nodes.ts'
import { formatTable } from '../../../../lib/core/base/format-text.ts'
import { problemRows } from '../../../../lib/cli/shared/problem-rows.ts'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import { listProblems } from '../../../../lib/core/problems/list.ts'
import { problemId } from '../../../../lib/core/problems/problem.ts'
import { statusBodyBytesMax } from '../../../../lib/core/records/frames/status.ts'
import {
  decodeStatusReport,
  encodeStatusReport
} from '../../../../lib/core/records/status-report.ts'
import { findServices } from '../../../../lib/publisher/members/find-node.ts'
import { LogMerger } from '../../../../lib/publisher/remote/log-merger.ts'
import { makeFleet, makeReport, makeRow } from '../../../support/publisher/dashboard/samples.ts'
import { statusReason } from '../../../../lib/core/records/status-reason.ts'

const row = (name: string, channel: string, more: object = {}) => ({
  ...makeRow(name),
  key: `key-${name}-${channel}`,
  name,
  channel,
  ...more
})
const rows = [row('a', 'stable'), row('a', 'mailer'), row('a', 'cron'), row('b', 'stable')]

function problemsOf(node: object, channel = 'stable') {
  const releases = [{ release: 'one', label: '1.0.0', hasSelector: false }]
  const inService = { release: 'one', forMs: Infinity }
  const nodes = [row('a', channel, { release: 'one', target: 'one', ...node })]
  return listProblems({ channels: [{ channel, releases, inService, rollout: null, nodes }] })
}

test("a server's name means all its services, or that of one channel", async (t) => {
  const find = (all: typeof rows, text: string, channel: string | null = null) => [
    ...serviceNames(findServices(all, { text, channel }, { revokes: [] } as never)).values()
  ]
  t.alike(find(rows, 'a'), ['a (stable)', 'a (mailer)', 'a (cron)'])
  t.alike([find(rows, 'a', 'mailer'), find(rows, 'b')], [['a (mailer)'], ['b']])
  await t.exception(() => find(rows, 'b', 'mailer'), /no node "b" is known on channel mailer/)
  await t.exception(() => find([...rows, row('a', 'cron', { key: 'twin' })], 'a'), /ambiguous/)
  await t.exception(() => find([...rows, row('b', 'x', { member: false })], 'b'), /ambiguous/)
})

test('a server with three services counts once', (t) => {
  t.ok(countLine(makeFleet('baking', rows), rows).startsWith('4 nodes on 2 servers:'))
})

test('a problem names its channel and its process', (t) => {
  const processes = [
    { name: 'report', state: 'missed', dueMs: Date.UTC(2030, 0, 2, 3), exit: '' },
    { name: 'x; reboot', state: 'crashing', dueMs: null, exit: 'exited with code 1' }
  ]
  const problems = problemsOf({ faults: { processes } }, 'mailer')
  const lines = formatTable(problemRows(problems))
  t.is(
    lines[0],
    'PROBLEM  a (mailer): process "x; reboot" of 1.0.0 keeps crashing: it exited with code 1'
  )
  t.ok(lines.at(-2)?.includes('process "report" of 1.0.0 missed its run of 2030-01-02 03:00 UTC'))
  t.ok(lines.at(-1)?.endsWith('--process report'))
  t.absent(problems.some(({ remedies }) => JSON.stringify(remedies).includes('reboot')))
  t.is(new Set(problems.map(problemId)).size, 2)
})

const kinds = (state: string, minutes: number) =>
  problemsOf({
    release: null,
    state,
    faults: { app: { health: 'none', forMs: minutes * MINUTE } }
  })
    .map(({ kind }) => kind)
    .join()

test('a server that is installing its first release is no problem, until that takes too long', (t) => {
  t.alike([kinds('waiting', 0), kinds('downloading', 5), kinds('upgrading', 5)], ['', '', ''])
  t.alike([kinds('waiting', 2), kinds('downloading', 20)], ['no-app', 'no-app'])
})

test('a first release that waits at level stage is no problem', (t) => {
  const faults = { app: { health: 'none', forMs: 60 * MINUTE } }
  const reason = { code: 'level', text: 'it waits for approval', exitCode: null, signal: null }
  t.alike(problemsOf({ release: null, state: 'waiting', reason, faults }), [])
})

test('a status with the most processes and faults fits, and is read back', (t) => {
  const minute = 2 ** 25
  const record = {
    schedule: 1,
    hasHistory: true,
    handled: minute,
    open: minute,
    fault: 'lost',
    faultAt: minute
  } as const
  const one = { name: 2 ** 32 - 1, role: 'holding', isRunning: true, record: [record] } as const
  const processes = { heartbeat: 255, processes: Array.from({ length: 16 }, () => one) }
  const fault = {
    name: 'n'.repeat(32),
    state: 'failed',
    dueMs: minute * MINUTE,
    exit: 'e'.repeat(99)
  }
  const reason = statusReason('c'.repeat(32), 't'.repeat(200), { exitCode: 1 })
  const faults = { processes: Array.from({ length: 16 }, () => fault) }
  const bytes = encodeStatusReport({
    ...makeReport(),
    name: 'n'.repeat(64),
    reason,
    processes,
    faults
  })
  t.ok(bytes.byteLength <= statusBodyBytesMax)
  t.alike(decodeStatusReport(bytes).processes, processes)
  t.is(
    decodeStatusReport(encodeStatusReport({ ...makeReport(), faults })).faults?.processes?.length,
    3
  )
})

test('logs keep the lines of one process, with the rest of a line that was cut', (t) => {
  const merger = new LogMerger('mail')
  const texts = ['mail.1 | old', 'GET /', 'mail.2 | '.padEnd(8_192, 'x'), 'rest', 'GET /b']
  const lines = texts.map((text) => ({ atMs: 1, release: '', text: fromText(text) }))
  const reply = { node: new Uint8Array(32), seq: 0, nowMs: 1, message: '', ticket: null }
  merger.add({ ...reply, state: 'current', skippedBytes: 0, lines }, 1)
  merger.keepLast(2)
  t.alike(
    merger.take(Infinity).map(({ text }) => text),
    texts.slice(2, 4)
  )
})

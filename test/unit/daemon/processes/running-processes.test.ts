// From the launcher's view, through a status report, to what a signer reads.
import test from 'brittle'
import { nodesToAsk } from '../../../../lib/cli/publish/commands/stop-run.ts'
import { processLines } from '../../../../lib/cli/publish/output/processes.ts'
import { statusBodyBytesMax } from '../../../../lib/core/records/frames/status.ts'
import {
  decodeStatusReport,
  encodeStatusReport,
  type StatusReport
} from '../../../../lib/core/records/status-report.ts'
import { runningProcesses } from '../../../../lib/daemon/processes/process-status.ts'
import type { ProcessView } from '../../../../lib/host/launcher/types.ts'
import { formatTime } from '../../../../lib/host/system/date-time.ts'

const nowMs = Date.UTC(2026, 0, 2)
const startedMs = Date.UTC(2026, 0, 1)
const [earlier, current] = ['a'.repeat(52), 'b'.repeat(52)]
const worker: ProcessView = {
  id: 1,
  name: 'worker',
  instance: 1,
  release: current,
  slot: 'a',
  status: 'up',
  pid: 7,
  startedMs,
  crashes: 0,
  failure: null,
  isFailing: false,
  wasFailing: false,
  dueMs: null
}
const hung = { ...worker, name: 'sync', release: earlier, slot: null, dueMs: startedMs }
const report: StatusReport = {
  name: 'web-1',
  labels: [],
  kind: 'daemon',
  channel: 'stable',
  state: 'running',
  running: null,
  target: null,
  reason: null,
  rollout: null,
  rates: null
}

function encoded(views: readonly ProcessView[], labels: StatusReport['labels'] = []) {
  return encodeStatusReport({ ...report, labels, runningProcesses: runningProcesses(views, nowMs) })
}

function row(name: string, views: readonly ProcessView[], channel = 'stable') {
  return { name, channel, processes: decodeStatusReport(encoded(views)).runningProcesses! }
}

test('status lists the processes of every release', (t) => {
  const ended = { ...hung, status: 'ended', pid: null } as const
  const first = row('web-1', [
    worker,
    hung,
    { ...worker, release: earlier, status: 'ending' },
    { ...ended, name: 'tick', backgroundPids: [9] },
    { ...ended, name: 'over' },
    { ...hung, name: 'brief', startedMs: nowMs - 1 }
  ])
  t.alike(
    processLines([first, row('web-2', [worker, worker])], [{ release: earlier, label: '1.0.0' }]),
    [
      `sync of 1.0.0: 1 run since ${formatTime(startedMs)} on web-1`,
      `tick of 1.0.0: background tasks of 1 run since ${formatTime(startedMs)} on web-1`,
      'worker of 1.0.0: 1 stopping on web-1',
      'worker of bbbbbbbb: 3 running on web-1, web-2'
    ]
  )
  t.alike(processLines([row('x', [{ ...hung, startedMs: Number.MAX_SAFE_INTEGER }])], []), [
    'sync of aaaaaaaa: 1 run on x'
  ])
})

test('the list displaces nothing from a full report, and keeps the runs first', (t) => {
  const views = [
    ...Array.from({ length: 40 }, (_, i) => ({ ...worker, name: `${'w'.repeat(30)}${i}` })),
    hung
  ]
  for (let count = 0; count <= 16; count++) {
    const labels = Array.from({ length: count }, (_, i) => ({
      name: `l${i}`,
      value: 'v'.repeat(60)
    }))
    const { runningProcesses: listed, ...rest } = decodeStatusReport(encoded(views, labels))
    t.ok(encoded(views, labels).byteLength <= statusBodyBytesMax)
    t.alike(rest, decodeStatusReport(encoded([], labels)))
    if (count < 10)
      t.alike([listed!.entries[0]?.name, listed!.entries.length + listed!.omitted], ['sync', 41])
  }
})

test('stop-run asks the nodes that have the run, within one channel', async (t) => {
  const [idle, busy, staging] = [row('a', [worker]), row('b', [hung]), row('c', [hung], 'staging')]
  t.alike(nodesToAsk([idle, busy], 'sync'), [busy])
  t.alike(nodesToAsk([idle, busy], 'mail'), [idle, busy])
  await t.exception(() => nodesToAsk([busy, staging], 'sync'), /several channels: stable, staging/)
})

test('the encoding of the list is stable', (t) => {
  t.ok(
    Buffer.from(encoded([worker]))
      .toString('hex')
      .endsWith('b41b0106776f726b657208626262626262626206776f726b6572010000')
  )
})

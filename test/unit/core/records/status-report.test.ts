import test from 'brittle'
import * as fc from 'fast-check'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { extensionsMax } from '../../../../lib/core/records/codec/collections.ts'
import { statusBodyBytesMax } from '../../../../lib/core/records/frames/status.ts'
import { statusReason } from '../../../../lib/core/records/status-reason.ts'
import {
  decodeStatusReport,
  encodeStatusReport,
  essentialFields,
  statusFields,
  type StatusReport
} from '../../../../lib/core/records/status-report.ts'
import { makeReport } from '../../../support/publisher/dashboard/samples.ts'

const seed = Number(process.env['TEST_SEED'] ?? 1)
const id = new Uint8Array(32).fill(1)
const release = 'r'.repeat(52)
const forMs = 86_400_000
const words = (length: number) => 'w'.repeat(length)
const several = <T>(length: number, item: T) => Array.from({ length }, () => item)
const members = several(8, { key: words(8), state: 'restarting' })
const rates = { requests: 100_000, errors: 1_000, p50Us: 100_000, p95Us: 100_000 }
const record = {
  schedule: 1,
  hasHistory: true,
  handled: 3e7,
  open: 3e7,
  fault: 'none',
  faultAt: 3e7
} as const
const schedules = (count: number) => ({
  heartbeat: 1,
  processes: several(count, {
    name: 1,
    role: 'holding',
    isRunning: true,
    record: [record]
  } as const)
})

/** A large value for every optional field. */
const samples = {
  hasStopped: false,
  'faults.turn': { release, step: 'retesting', forMs },
  'faults.finding': { state: 'unconfirmed', text: words(160) },
  processes: schedules(4),
  'faults.errors': {
    outcome: 'unanswered',
    count: 1e6,
    requests: 1e6,
    spanMs: forMs,
    usualPpm: 1e6
  },
  'faults.app': { health: 'starting', forMs },
  responsibility: 100,
  version: '10.135.0',
  group: { id: words(16), members: 100, maxUnavailable: 1 },
  isAlone: true,
  'faults.regression': { state: 'regressed', attempt: 2, finding: words(96) },
  'faults.unexplained': { release },
  variables: { state: 'waiting', changes: several(8, new Uint8Array(8)) },
  'faults.variables': { state: 'incomplete' },
  'faults.processes': several(3, {
    name: words(32),
    state: 'unstable',
    dueMs: 2e12,
    exit: words(40)
  }),
  'faults.lostQuorum': { release, members: 3 },
  'faults.stalled': { name: 'signed', forMs },
  'faults.canary': { forMs, members },
  'faults.waiting': { cause: 'unavailable', forMs, members },
  'faults.disk': { code: 'NO_PERMISSION', freeBytes: 1e6 },
  'faults.command': { release, state: 'no-connection', forMs },
  'faults.plannedSwitch': { release, state: 'held' },
  'faults.behind': { forMs },
  'faults.parts': several(4, { part: 'tcp', number: 443, code: 'EADDRINUSE' }),
  hasInvite: true,
  sharesFailures: true,
  recordsErrors: true,
  clockMs: 2e12,
  listenedMs: forMs,
  pace: { requestsPerHour: 1e6, awaits: null },
  'faults.outage': { release, error: words(64) },
  'faults.brokenChecks': several(4, {
    kind: 'metric',
    names: several(4, words(64)),
    cause: words(128)
  }),
  'faults.peerTest': { state: 'untested' },
  'faults.diagnosis': {
    worksAgain: true,
    isUnblamed: false,
    shared: null,
    risenRoute: null,
    compared: null
  },
  routeNames: several(2, { alias: 1, name: words(128) }),
  observation: { result: 'works', forMs, ageMs: 1, runningMs: null, variablesMs: null },
  runningProcesses: {
    entries: several(40, {
      name: words(32),
      release: words(8),
      state: 'run',
      count: 1,
      sinceMs: null
    }),
    omitted: 0
  },
  figures: { recent: { requests: 9, errors: 1, p95Us: null }, progress: null, impact: null },
  checks: [{ name: 'web', checks: ['requests'] }],
  pause: { stopsFirst: true, expectedMs: 1, last: null },
  'faults.missingCopy': { cause: 'slow' }
} satisfies Record<Exclude<keyof typeof statusFields, 'kinds' | 'timing'>, unknown>
type Name = keyof typeof samples
const names = Object.keys(samples) as Name[]

function reportWith(some: readonly Name[], base: Partial<StatusReport> = {}): StatusReport {
  const report: Record<string, unknown> = { ...makeReport() }
  for (const name of some) {
    const [first = '', fault] = name.split('.')
    report[first] = fault ? { ...Object(report[first]), [fault]: samples[name] } : samples[name]
  }
  return { ...report, ...base } as StatusReport
}

const valueIn = (report: StatusReport, name: string): unknown =>
  name.split('.').reduce<unknown>((value, key) => Object(value)[key], report)

/** What a decision reads: all but the texts for people. */
const withoutTexts = (value: unknown) =>
  JSON.stringify(value, (key, item) =>
    ['text', 'finding', 'findingKind', 'exit'].includes(key) ? undefined : item
  )

const largest: Partial<StatusReport> = {
  name: words(64),
  channel: words(32),
  state: 'rolling-back',
  running: id,
  target: id,
  reason: statusReason('NOTHING_PERMITTED', words(200), { exitCode: 1, signal: 'SIGSEGV' }),
  rollout: { release: id, phase: 'completed' },
  rates: { release: id, old: rates, new: rates }
}

test('each field has a tag of its own, and the essential ones all have a place', (t) => {
  const tags = Object.values(statusFields).map(({ tag }) => tag)
  t.is(new Set(tags).size, tags.length)
  t.ok(tags.every((tag) => tag >= 128))
  t.ok(Object.keys(essentialFields).length <= extensionsMax)
})

test('each field is read back as it was sent', (t) => {
  for (const name of names.filter(
    (one) => !['faults.brokenChecks', 'runningProcesses'].includes(one)
  )) {
    const read = decodeStatusReport(encodeStatusReport(reportWith([name])))
    t.is(
      JSON.stringify(valueIn(read, name), (key, item) =>
        key === 'findingKind' ? undefined : item instanceof Uint8Array ? toHex(item) : item
      ),
      JSON.stringify(samples[name], (_, item) => (item instanceof Uint8Array ? toHex(item) : item)),
      name
    )
  }
})

test('a report that is too large keeps every field that a decision needs', async (t) => {
  const crowded = fc.record({
    left: fc.subarray(names),
    labels: fc.nat(40).map((count) => several(count, { name: 'zone', value: words(40) })),
    base: fc.constantFrom({}, largest)
  })
  const keepsEssentials = fc.property(crowded, ({ left, labels, base }) => {
    const sent = reportWith(
      names.filter((name) => !left.includes(name)),
      { ...base, labels }
    )
    const bytes = encodeStatusReport(sent)
    const read = decodeStatusReport(bytes)
    const needed = [...Object.keys(essentialFields), 'state', 'channel', 'reason.code']
    return (
      bytes.byteLength <= statusBodyBytesMax &&
      needed.every(
        (name) => withoutTexts(valueIn(read, name)) === withoutTexts(valueIn(sent, name))
      )
    )
  })
  const everything = { left: [], labels: [], base: largest }
  await fc.assert(keepsEssentials, { seed, numRuns: 80, examples: [[everything]] })
  t.pass()
})

test('with 16 scheduled jobs, a report still has all that other nodes act on', (t) => {
  const sent = reportWith(names, { ...largest, processes: schedules(16) })
  const read = decodeStatusReport(encodeStatusReport(sent))
  for (const name of [
    'hasStopped',
    'processes',
    'responsibility',
    'faults.turn',
    'faults.finding',
    'faults.errors',
    'faults.app',
    'group'
  ])
    t.is(withoutTexts(valueIn(read, name)), withoutTexts(valueIn(sent, name)), name)
})

test('of too many small fields, the least important ones are dropped', (t) => {
  const small = names.filter((name) => JSON.stringify(samples[name]).length < 70)
  const inOrder = Object.keys(statusFields).filter((name) => small.includes(name as Name))
  const read = decodeStatusReport(encodeStatusReport(reportWith(small)))
  t.ok(small.length > extensionsMax)
  t.alike(
    inOrder.filter((name) => valueIn(read, name) !== undefined),
    inOrder.slice(0, extensionsMax)
  )
})

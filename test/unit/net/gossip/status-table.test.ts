import test from 'brittle'
import { alloc, equal, toHex } from '../../../../lib/core/base/bytes.ts'
import { DAY, HOUR } from '../../../../lib/core/base/units.ts'
import { StatusTable } from '../../../../lib/net/gossip/status/status-table.ts'
import { statusBodyBytesMax } from '../../../../lib/core/records/frames/status.ts'
import {
  decodeStatusReport,
  encodeStatusReport
} from '../../../../lib/core/records/status-report.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { makeRecord, makeReport } from '../../../support/publisher/dashboard/samples.ts'
import { DrivenClock } from '../../../support/clocks.ts'

const records = Array.from({ length: 1_500 }, (_, index) => makeRecord(`web-${index}`))
const names = (table: StatusTable) =>
  table
    .list()
    .map(({ report }) => report.name)
    .toSorted()

test('a report matches its test vector, and is shortened to fit', (t) => {
  t.is(
    toHex(encodeStatusReport(makeReport())),
    '03776562000006737461626c650772756e6e696e67000000000000'
  )
  const labels = Array.from({ length: 40 }, () => ({ name: 'n'.repeat(40), value: 'v'.repeat(99) }))
  const bytes = encodeStatusReport(makeReport({ name: `a\n${'e\u0301'.repeat(99)}`, labels }))
  t.ok(bytes.byteLength <= statusBodyBytesMax)
  t.is(decodeStatusReport(bytes).name, `a ${'\u00e9'.repeat(31)}`)
})

test('forged records can raise the number of followers, but not lower it', (t) => {
  const [member] = records
  const table = new StatusTable(new DrivenClock(), alloc(32), (key) => equal(key, member!.key))
  for (const record of records.slice(0, 30)) table.add({ ...record, ageMs: 2 * DAY })
  t.is(table.countFollowers('stable'), 29, 'a relay can change their age')
  t.is(table.countFollowers('beta'), 0)
  for (const record of records.slice(30, 1_100)) table.add(record)
  t.is(table.countFollowers('beta'), 1_024, 'the others may have displaced those of the channel')
})

test("only a member's recent status suspends a pass, and only of the release that it names", (t) => {
  const release = new Uint8Array(32).fill(2)
  const faults = {
    finding: { state: 'worse', text: 'it is worse' },
    turn: { release: toZ32(release), step: 'worse', forMs: 0 }
  }
  const recordOf = (name: string) => makeRecord(name, 1, alloc(32), { faults })
  const [member, follower] = [recordOf('member'), recordOf('follower')]
  const table = new StatusTable(new DrivenClock(), alloc(32), (key) => !equal(key, follower.key))
  for (const record of [member, follower, { ...recordOf('gone'), ageMs: HOUR }]) table.add(record)
  t.alike(table.suspendersOf(release).map(toHex), [toHex(member.key)])
  t.alike(table.suspendersOf(alloc(32)), [])
  table.add(makeRecord('member', 2))
  t.alike(table.suspendersOf(release), [])
})

test('a gross failure suspends a pass, until the node has tested the old version or its status is outdated', (t) => {
  const release = new Uint8Array(32).fill(2)
  const suspends = (step: string, ageMs: number): boolean => {
    const table = new StatusTable(new DrivenClock(), alloc(32), () => true)
    const faults = { turn: { release: toZ32(release), step, forMs: 0 } }
    table.add({ ...makeRecord('member', 1, alloc(32), { faults }), ageMs })
    return table.suspendersOf(release).length > 0
  }
  t.ok(suspends('failing', 0) && suspends('waiting', HOUR / 12))
  t.absent(suspends('failing', HOUR / 12) || suspends('works', 0) || suspends('passed', 0))
})

test('the newest valid record of a node is kept for a week', async (t) => {
  const clock = new DrivenClock()
  const table = new StatusTable(clock, alloc(32), () => true)
  t.is(table.add({ ...makeRecord('a', 2), ageMs: HOUR }), 'accepted')
  t.is(table.add(makeRecord('a', 1)), 'ignored')
  t.is(table.add(makeRecord('a', 2)), 'ignored', 'a repeat does not reset the age')
  t.is(table.add({ ...makeRecord('a', 2), seq: 3 }), 'rejected')
  t.is(table.add(makeRecord('a', 3, alloc(32).fill(1))), 'rejected', 'another network')
  await clock.drive(HOUR)
  t.is(table.list()[0]?.ageMs, 2 * HOUR)
  await clock.drive(7 * DAY)
  table.prune()
  t.is(table.size, 0)
})

test('the table is exact to 1,000 nodes, and the same sample everywhere above', (t) => {
  const [a, b] = [0, 1].map(() => new StatusTable(new DrivenClock(), alloc(32), () => true))
  for (const record of records.slice(0, 1_000)) a!.add(record)
  t.alike([a!.size, a!.isSample, a!.estimatedNodes], [1_000, false, 1_000])
  for (const record of records) a!.add(record)
  for (const record of records.toReversed()) b!.add(record)
  t.alike([a!.size, a!.isSample], [1_024, true])
  t.ok(Math.abs(a!.estimatedNodes - 1_500) < 100)
  t.alike(names(a!), names(b!))
})

test('members are kept before others, and live nodes before silent ones', (t) => {
  const members = records.slice(0, 20)
  const isMember = (key: Uint8Array) => members.some((record) => equal(record.key, key))
  const table = new StatusTable(new DrivenClock(), alloc(32), isMember)
  for (const record of records.slice(0, 1_400)) table.add({ ...record, ageMs: DAY })
  t.ok(records.slice(1_400).every((record) => table.add(record) === 'accepted'))
  t.ok(members.every(({ key }) => table.nameOf(key) !== null))
  t.absent(table.isSample)
})

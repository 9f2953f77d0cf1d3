// Pins the words that released programs write and read. A failure here means a break of compatibility.
import test from 'brittle'
import { journalLog } from '../../../../lib/cli/node/views/terminal-log.ts'
import * as released from '../../../../lib/core/records/released-sentences.ts'
import { withKinds } from '../../../../lib/core/records/status-kinds.ts'
import { statusReason } from '../../../../lib/core/records/status-reason.ts'
import {
  decodeStatusReport,
  encodeStatusReport
} from '../../../../lib/core/records/status-report.ts'
import { analysisBlock } from '../../../../lib/core/rollout/progress/own-attempt.ts'
import {
  crowded,
  newId,
  oldId,
  reportIn,
  situations
} from '../../../support/daemon/reported-situations.ts'

const worse = 'it repeatedly measured worse than the previous version'
const ambiguous =
  'verify.run exited with code 1: an outage, or a test that the old version cannot pass'

/** The text of the reason, or else of the finding; and its kind, finding and audience. */
const expected: Record<keyof typeof situations, readonly [string, string]> = {
  'a full disk': ['host fault: the disk was full', 'host-fault - operator'],
  'a port in use': [
    'host fault: its address is in use by another program',
    'host-fault - operator'
  ],
  'a crash': ['it exited unexpectedly', 'general - signers'],
  "an operator's rollback that does not start": [
    "the previous version does not start after its operator's rollback",
    'operator-rollback - operator'
  ],
  'a member that its group may harm': [
    'its probes are failing; it keeps running while its group may be the cause',
    'excused - nobody'
  ],
  'a failing probe': ['its probes are failing', 'general - signers'],
  'more errors without a way back': ['regression in errors', 'general measurement signers'],
  'a failed test without a way back': ['verify.run exited with code 1', 'general test signers'],
  'a failed test': ['verify.run exited with code 1', 'general test signers'],
  'a test that both versions fail': [ambiguous, '- ambiguous-test -'],
  'a test that both versions keep failing': [
    `host fault: both versions keep failing: ${ambiguous}`,
    'host-fault - operator'
  ],
  'more errors': [`${worse}: regression in errors`, 'general measurement signers'],
  'more error output': [`${worse}: regression in error output`, 'general output signers'],
  'idle workers': ['regression in worker activity', '- output -'],
  'a rollback after a regression': [
    'rolled back after a regression: it is retried when the old version has recovered',
    'rolled-back - nobody'
  ],
  'a first download': ['not downloaded yet', 'download - nobody'],
  "a follower's turn": [
    'followers upgrade at different times; this one may begin after 2030-01-01 00:00 UTC',
    'follower-turn - nobody'
  ],
  'a random delay': ['random delay', 'general - nobody']
}
const names = Object.keys(situations) as (keyof typeof situations)[]

test('a node sends the sentences that released publishers read, and their kinds', (t) => {
  for (const name of names) {
    const { reason, faults } = decodeStatusReport(encodeStatusReport(reportIn(situations[name])))
    const { findingKind } = reason ?? faults!.regression!
    const kinds = [reason?.kind, findingKind, reason?.audience].map((one) => one ?? '-').join(' ')
    t.alike([reason?.text ?? faults?.regression?.finding, kinds], expected[name], name)
  }
})

test('the sentences of a released node yield the kinds that a new node sends', (t) => {
  for (const name of names)
    for (const hasOwnArguments of [false, true]) {
      const { reason, faults } = reportIn(situations[name], { hasOwnArguments })
      t.alike(reason && released.readReleasedReason(reason), reason, name)
      const { finding = '', findingKind } = faults?.regression ?? {}
      t.is(released.readReleasedFinding(finding), findingKind, name)
    }
})

test('the condition after a rollback has the released sentence and its kind', (t) => {
  const node = { running: oldId, analysis: { release: newId, state: 'verifying' } }
  const { id: _, ...condition } = situations['a rollback after a regression'].unmet
  const block = analysisBlock({ input: { node }, facts: { id: newId } } as never)
  t.alike(block, { ...condition, ok: false })
})

test('a status without room for the kinds is read alike', (t) => {
  const report = reportIn(situations['a rollback after a regression'])
  const hasKinds = new Set<boolean>()
  const reasons = crowded(report).map((full) => {
    const bytes = encodeStatusReport(full)
    hasKinds.add(Buffer.from(bytes).includes('rolled-back'))
    return JSON.stringify(decodeStatusReport(bytes).reason)
  })
  t.alike([...new Set(reasons)], [JSON.stringify(report.reason)])
  t.is(hasKinds.size, 2, 'some had room, and some had not')
})

test('a kind of a later version, or a damaged extension, falls back on the sentence', (t) => {
  const later = {
    reason: { kind: 'later', audience: 'signers', findingKind: 'later' },
    findingKind: null
  }
  const sent = statusReason('QUARANTINED', 'host fault: x', { kind: 'host-fault' })
  t.alike(withKinds(sent, null, later).reason, { ...sent, audience: 'signers' })
  const damaged = encodeStatusReport({
    ...reportIn(situations['a rollback after a regression']),
    reason: sent
  })
  damaged[Buffer.from(damaged).indexOf('host-fault') - 1] = 99
  t.alike(decodeStatusReport(damaged).reason, sent)
})

test('a refusal to listen is read', (t) => {
  const refusals = ['EACCES: cannot listen on :80', 'listen EADDRINUSE', 'cannot start "listener"']
  t.alike(refusals.map(released.readIsListenRefusal), [true, true, false])
})

test('the logs of a seeder and of a dashboard are read', (t) => {
  const addressLine = 'seeding at 192.0.2.1:49737'
  t.alike(released.readSeederLog(['starting', addressLine]), { lacksPort: false, addressLine })
  const lines: string[] = []
  journalLog({ write: (line: string) => lines.push(line) })('port-unavailable', {
    text: 'EADDRINUSE'
  })
  t.ok(released.readSeederLog(lines).lacksPort, lines.join())
  const log = ['starting', 'dashboard at http://127.0.0.1:8787/ (Ctrl-C stops it)']
  t.is(released.readDashboardUrl(log), 'http://127.0.0.1:8787/')
  t.is(released.readDashboardUrl(['starting']), undefined)
})

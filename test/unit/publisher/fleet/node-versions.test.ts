import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { isNewEnough } from '../../../../lib/publisher/members/reported-version.ts'
import {
  decodeStatusReport,
  encodeStatusReport,
  type StatusReport
} from '../../../../lib/core/records/status-report.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import { makeReport } from '../../../support/publisher/dashboard/samples.ts'

// Only a running release is looked up.
const trustState = { held: new Map() } as unknown as TrustState

function isAtLeast(version: string, fields: Partial<StatusReport>): boolean {
  const report = decodeStatusReport(encodeStatusReport(makeReport({ ...fields, running: null })))
  return isNewEnough(trustState, report, version)
}

test('a node is new enough only if its report shows that', (t) => {
  t.ok(toHex(encodeStatusReport(makeReport({ version: '0.9.0' }))).endsWith('018305302e392e30'))
  t.ok(isAtLeast('0.5.0', { version: '0.9.0' }))
  t.ok(isAtLeast('0.2.0+b684761', { version: '0.9.0' }))
  t.absent(isAtLeast('0.10.0', { version: '0.9.0' }))
  t.ok(isAtLeast('0.5.0', { sharesFailures: true }))
  t.absent(isAtLeast('0.7.0', { sharesFailures: true }))
  t.absent(isAtLeast('0.5.0', {}))
  t.absent(isAtLeast('0.5.0', { version: 'junk' }))
})

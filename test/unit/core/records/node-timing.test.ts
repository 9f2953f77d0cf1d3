import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { encodeWhole } from '../../../../lib/core/records/codec/codec.ts'
import { nodeTiming } from '../../../../lib/core/records/node-pace.ts'
import {
  decodeStatusReport,
  encodeStatusReport
} from '../../../../lib/core/records/status-report.ts'
import { makeReport } from '../../../support/publisher/dashboard/samples.ts'

const rises = { name: 'h', gapMs: 150, gaps: 32, intervalMs: 10, awaited: 1, fromMs: 120 }
const timing = { runningMs: 5, handoverMs: 8, readingGapMs: null, rises }

test('the timing of a node has fixed bytes, and leaves the extension of older nodes as it is', (t) => {
  const bytes = toHex(encodeWhole(nodeTiming, timing, 'status'))
  t.is(bytes, '010501080001016896200a0178')
  const older = { requestsPerHour: 7, awaits: null }
  const pace = { ...older, timing }
  const encoded = encodeStatusReport(makeReport({ pace }))
  t.alike(decodeStatusReport(encoded).pace, pace)
  t.ok(toHex(encoded).includes('a0020700'), 'tag 160, two bytes, 7 requests, no wait')
  t.alike(decodeStatusReport(encodeStatusReport(makeReport({ pace: older }))).pace, older)
})

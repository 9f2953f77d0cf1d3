import test from 'brittle'
import {
  decodeStatusReport,
  encodeStatusReport
} from '../../../../lib/core/records/status-report.ts'
import { missingCopyWarnings } from '../../../../lib/publisher/review/missing-copies.ts'

function received(name: string, cause?: string) {
  const unknown = { running: null, target: null, reason: null, rollout: null, rates: null }
  const faults = cause === undefined ? {} : { missingCopy: { cause } }
  const report = { name, labels: [], channel: 'stable', state: 'running', ...unknown, faults }
  const decoded = decodeStatusReport(encodeStatusReport({ ...report, kind: 'daemon' }))
  return { ...decoded, faults: decoded.faults ?? {} }
}

test('the review names the nodes that have reported a missing copy, by cause', (t) => {
  t.alike(missingCopyWarnings([received('web-1')], 'stable'), [])
  t.alike(missingCopyWarnings([received('db-1', 'slow')], 'beta'), [])
  const nodes = [received('web-1'), received('db-2', 'slow'), received('db-1', 'slow')]
  const [slow = '', other = '', ...more] = missingCopyWarnings(
    [...nodes, received('db-3', 'new')],
    'stable'
  )
  t.ok(/^db-1.* db-2 made no copy .* would take too long/.test(slow), slow)
  t.ok(/^db-3 made no copy .* ota-node history/.test(other), other)
  t.alike(more, [])
})

import { alloc } from '../../../../lib/core/base/bytes.ts'
import type { ReportedFailure } from '../../../../lib/core/records/failure-report.ts'

export const sampleFailure: ReportedFailure = {
  release: alloc(32).fill(2),
  atMs: 1_000,
  source: 'app',
  message: 'exit 3',
  probe: '500',
  fault: { text: 'a', remedy: 'b' },
  routes: [
    {
      name: 'GET /',
      old: { requests: 40, failed: 0, p95Us: 2_000 },
      new: { requests: 30, failed: 30, p95Us: null }
    }
  ],
  output: 'boom\n'
}

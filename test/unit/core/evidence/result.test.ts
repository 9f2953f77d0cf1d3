import test from 'brittle'
import {
  decodeResult,
  encodeResult,
  type EncodedResult,
  type Result
} from '../../../../lib/core/evidence/reports/result.ts'

/** What released versions sign, and what it means. */
const reports: readonly (readonly [EncodedResult, Result])[] = [
  [
    { seq: 1, result: 'ok', cause: 'health', tries: 0 },
    { kind: 'trying', age: 1, failures: 0 }
  ],
  [
    { seq: 1, result: 'ok', cause: 'hand-over', tries: 0 },
    { kind: 'withdrawn', age: 1, failures: 0 }
  ],
  [
    { seq: 1, result: 'ok', cause: 'shadow', tries: 0 },
    { kind: 'passed', age: 1, failures: 0, finding: 'measured' }
  ],
  [
    { seq: 2, result: 'ok', cause: 'none', tries: 1 },
    { kind: 'passed', age: 2, failures: 1, finding: 'healthy' }
  ],
  [
    { seq: 3, result: 'ok', cause: 'migration', tries: 0 },
    { kind: 'passed', age: 3, failures: 0, finding: 'abstained' }
  ],
  [
    { seq: 2, result: 'ok', cause: 'egress', tries: 0 },
    { kind: 'doubt', age: 2, failures: 0, hadPassed: false }
  ],
  [
    { seq: 4, result: 'ok', cause: 'egress', tries: 0 },
    { kind: 'doubt', age: 4, failures: 0, hadPassed: true }
  ],
  [
    { seq: 2, result: 'fail', cause: 'shadow', tries: 2 },
    { kind: 'failed', age: 2, failures: 2, finding: 'shadow' }
  ]
]

test('each result keeps the fields that released versions sign for it', (t) => {
  for (const [encoded, result] of reports) {
    t.alike(decodeResult(encoded), result)
    t.alike(encodeResult(result), encoded)
  }
})

test('a first failure announces a retry, whatever its cause means in another report', (t) => {
  for (const cause of ['shadow', 'egress', 'health', 'migration', 'hand-over'] as const) {
    const encoded = { seq: 1, result: 'ok', cause, tries: 1 } as const
    t.alike(decodeResult(encoded), { kind: 'retrying', age: 1, failures: 1, finding: cause })
    t.alike(encodeResult(decodeResult(encoded)), encoded)
  }
})

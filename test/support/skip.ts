import type { TestContext } from 'brittle'

/**
 * Reports a running test as skipped; the caller then returns. Use brittle's `skip` option instead
 * when the condition is known before the test starts.
 */
export function skipTest(t: TestContext, reason: string): void {
  t.comment(`skipped: ${reason}`)
}

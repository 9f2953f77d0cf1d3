/** Polling, for conditions that no event announces. Its timers keep the test process alive. */
import { setTimeout as sleep } from 'node:timers/promises'

type Condition = () => boolean | Promise<boolean>

export interface WaitOptions {
  readonly timeoutMs?: number
  readonly everyMs?: number
  readonly signal?: AbortSignal
  /** Logs or statuses for the message of a timeout. */
  readonly details?: () => string | Promise<string>
}

/** Polls until the condition holds. Only the test's timeout limits it. */
export async function until(condition: Condition, everyMs = 5): Promise<void> {
  while (!(await condition())) await sleep(everyMs)
}

/** Like `until`, with a deadline of its own and an error that names `what`. */
export async function waitFor(
  what: string,
  condition: Condition,
  { timeoutMs = 90_000, everyMs = 10, signal, details }: WaitOptions = {}
): Promise<void> {
  const endMs = performance.now() + timeoutMs
  while (!(await condition())) {
    if (performance.now() > endMs) {
      const message = `timed out after ${timeoutMs / 1_000} s waiting for ${what}`
      throw new Error(details === undefined ? message : `${message}\n${await details()}`)
    }
    await sleep(everyMs, undefined, { signal })
  }
}

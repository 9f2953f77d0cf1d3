/**
 * Loaded into daemons, so that a test can skip the waits of a plan with default timers. The file
 * `COMPAT_SKIPPED` holds the milliseconds skipped so far. Both clocks jump by that much, and long
 * timers fire early. Short ones, such as the timeouts of probes, keep running in real time.
 */
import { readFileSync } from 'node:fs'

const longTimerMs = 5_000
const file = process.env['COMPAT_SKIPPED']

if (file !== undefined && process.argv[2] === 'daemon') followSkippedTime(file)

function followSkippedTime(path: string): void {
  let skippedMs = 0
  const [wall, steady] = [Date.now.bind(Date), performance.now.bind(performance)]
  Date.now = (): number => wall() + skippedMs
  performance.now = (): number => steady() + skippedMs

  const pending = new Map<unknown, { readonly dueMs: number; readonly fire: () => void }>()
  const [start, cancel] = [setTimeout, clearTimeout]
  const clear = (timer?: Parameters<typeof cancel>[0]): void => {
    pending.delete(timer)
    cancel(timer)
  }
  const set = (fn: (...args: unknown[]) => void, delayMs = 0, ...args: unknown[]): unknown => {
    if (delayMs < longTimerMs) return start(fn, delayMs, ...args)
    const fire = (): void => {
      clear(timer)
      fn(...args)
    }
    const timer = start(fire, delayMs)
    pending.set(timer, { dueMs: performance.now() + delayMs, fire })
    return timer
  }
  Object.assign(globalThis, { setTimeout: set, clearTimeout: clear })

  setInterval(() => {
    skippedMs = Math.max(skippedMs, Number(readFileSync(path, 'utf8')))
    const due = [...pending].filter(([, { dueMs }]) => dueMs <= performance.now())
    for (const [timer, { fire }] of due) if (pending.has(timer)) fire()
  }, 25).unref()
}

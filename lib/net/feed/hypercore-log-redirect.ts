/**
 * Hypercore reports conflicts with `console.log`, which would corrupt JSON output. While a store is
 * open, its lines become log events. Other output passes through.
 */
import type { Log } from '../../core/base/ports.ts'

const prefix = '[hypercore] '

let activeCount = 0
let original: typeof console.log | null = null
const logs = new Set<Log>()

/** Returns a function that ends the redirection. The last one to end restores the console. */
export function redirectHypercoreLogs(log: Log): () => void {
  /* oxlint-disable no-console -- this file exists to keep others from it */
  if (activeCount === 0) {
    const print = console.log
    original = print
    console.log = (...parts: unknown[]) => {
      const [first] = parts
      if (typeof first !== 'string' || !first.startsWith(prefix)) return print(...parts)
      for (const logger of logs) logger('hypercore', { text: first.slice(prefix.length) })
    }
  }
  activeCount += 1
  logs.add(log)
  let ended = false
  return () => {
    if (ended) return
    ended = true
    activeCount -= 1
    logs.delete(log)
    if (activeCount === 0 && original !== null) console.log = original
  }
  /* oxlint-enable no-console */
}

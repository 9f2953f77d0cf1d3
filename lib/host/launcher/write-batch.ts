interface Flushable {
  flush(): void
}

let pending: Flushable[] = []
let isOpen = false
let startMs = 0

/**
 * Calls `flush` once all sockets that are ready have been read. Writes that leave together wake
 * their receiver once, and parsing is not interrupted by a context switch after each message.
 */
export function flushSoon(item: Flushable): void {
  if (pending.push(item) > 1) return
  setImmediate(flushAll)
  isOpen = true
  startMs = performance.now()
}

/** Like `performance.now()`, but it stands still while a batch is read or written. */
export function batchTimeMs(): number {
  return isOpen ? startMs : performance.now()
}

function flushAll(): void {
  const batch = pending
  pending = []
  startMs = performance.now()
  for (const item of batch) item.flush()
  isOpen = pending.length > 0
}

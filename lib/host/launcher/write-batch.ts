interface Flushable {
  flush(): void
}

let pending: Flushable[] = []

/**
 * Calls `flush` once all sockets that are ready have been read. Writes that leave together wake
 * their receiver once, and parsing is not interrupted by a context switch after each message.
 */
export function flushSoon(item: Flushable): void {
  if (pending.push(item) === 1) setImmediate(flushAll)
}

function flushAll(): void {
  const batch = pending
  pending = []
  for (const item of batch) item.flush()
}

import { once } from 'node:events'
import { createServer } from 'node:net'

let next = 12_000 + (process.pid % 100) * 64

/** A free port below the ephemeral range, where the load's connections cannot take it first. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = next++
    const server = createServer().listen(port, '127.0.0.1')
    try {
      await once(server, 'listening')
      await once(server.close(), 'close')
      return port
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error
    }
  }
}

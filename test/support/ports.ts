import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type ListenOptions, type Server, type AddressInfo } from 'node:net'

/** Below Linux's ephemeral range, from which any outgoing connection could take the port. */
const range = [20_000, 32_000] as const

/**
 * A free loopback port for another process to listen on later. An abstract socket, held until this
 * process exits, keeps concurrent test files from choosing the same port.
 */
export async function reservePort(): Promise<number> {
  for (;;) {
    const port = randomInt(...range)
    const lock = await tryListen({ path: `\0upswell-test-port-${port}` })
    if (lock === null) continue
    lock.unref()
    const probe = await tryListen({ port, host: '127.0.0.1' })
    if (probe === null) continue
    await once(probe.close(), 'close')
    return port
  }
}

/** Starts a server on a loopback port that the system picks, and returns that port. */
export async function listenOnFreePort(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

async function tryListen(options: ListenOptions): Promise<Server | null> {
  const server = createServer().listen(options)
  try {
    await once(server, 'listening')
    return server
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return null
    throw error
  }
}

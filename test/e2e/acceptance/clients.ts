import { once } from 'node:events'
import { request, type IncomingMessage, type RequestOptions } from 'node:http'
import { connect } from 'node:net'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'

export interface Client {
  /** Stores an id; resolves with the version that acknowledged it. */
  write(port: number, id: string): Promise<string>
  read(port: number): Promise<readonly string[]>
}

const host = '127.0.0.1'
const timeoutMs = 120_000

/** Keeps its connections alive, and never retries. */
export function httpClientFor(address: string): Client {
  return {
    write: (port, id) => callHttp({ host: address, port, method: 'POST', path: `/items/${id}` }),
    read: async (port) => (await callHttp({ host: address, port, path: '/items' })).split('\n')
  }
}

export const httpClient = httpClientFor(host)

/** Opens a connection for each command. The scenario puts the version in `syslog-ident`. */
export const redisClient: Client = {
  async write(port, id) {
    const reply = await callRedis(port, `SADD items ${id}`, 'CONFIG GET syslog-ident')
    if (reply[0] !== ':1') throw new Error(`Redis answered ${reply[0]}`)
    return reply.at(-1) ?? ''
  },
  read: (port) => callRedis(port, 'SMEMBERS items')
}

/** Rejects unless the status is 2xx. */
export async function callHttp(options: RequestOptions, content?: string): Promise<string> {
  const signal = AbortSignal.timeout(timeoutMs)
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request({ host, ...options, signal }, resolve)
      .on('error', reject)
      .end(content)
  })
  const body = await text(response)
  if (!String(response.statusCode).startsWith('2')) throw new Error(`HTTP ${response.statusCode}`)
  return body
}

/** Returns the lines of the replies, without their length prefixes. */
async function callRedis(port: number, ...commands: readonly string[]): Promise<readonly string[]> {
  const socket = connect({ host, port })
  socket.setTimeout(timeoutMs, () => socket.destroy(new Error('timed out')))
  try {
    await once(socket, 'connect')
    socket.write([...commands, 'PING', ''].join('\r\n'))
    const lines: string[] = []
    for await (const line of createInterface({ input: socket, crlfDelay: Infinity })) {
      if (line === '+PONG') return lines
      if (line.startsWith('-')) throw new Error(line)
      if (!/^[$*]/.test(line)) lines.push(line)
    }
    throw new Error('connection closed')
  } finally {
    socket.destroy()
  }
}

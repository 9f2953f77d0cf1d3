/** HTTP load generator that counts lost requests. */
import { Agent, get } from 'node:http'

export interface Load {
  readonly sent: () => number
  readonly lost: () => number
  /** Response counts by body. */
  readonly answers: ReadonlyMap<string, number>
  /** Resolves once this body has been received. */
  answered(body: string): Promise<void>
  stop(): Promise<void>
}

/** Half the shortest linger of the fixture apps. */
const idleTimeoutMs = 100

/**
 * Keep-alive connections, one per agent. Reusing one just as the server closes it loses a request,
 * so each is reused only soon after its last request was sent. An idle timer alone is not enough:
 * it fires late if this process is paused.
 */
class ConnectionPool {
  readonly #free: { readonly agent: Agent; readonly sentMs: number }[] = []

  async get(port: number): Promise<string> {
    const sentMs = performance.now()
    const agent = this.#take(sentMs)
    return await httpGet(port, agent).finally(() => this.#free.push({ agent, sentMs }))
  }

  close(): void {
    for (const { agent } of this.#free) agent.destroy()
  }

  #take(nowMs: number): Agent {
    for (let free = this.#free.shift(); free !== undefined; free = this.#free.shift()) {
      if (nowMs - free.sentMs < idleTimeoutMs) return free.agent
      free.agent.destroy()
    }
    return new Agent({ keepAlive: true, maxSockets: 1, timeout: idleTimeoutMs })
  }
}

/** Sends requests at a steady rate. With `keepAlive`, every second one reuses a connection. */
export function startLoad(port: number, everyMs = 10, keepAlive = true): Load {
  const pool = new ConnectionPool()
  const answers = new Map<string, number>()
  const open = new Set<Promise<void>>()
  const awaited = new Map<string, () => void>()
  let [sent, lost] = [0, 0]
  const timer = setInterval(() => {
    sent++
    const answer = keepAlive && sent % 2 === 0 ? pool.get(port) : httpGet(port)
    const request = answer.then(
      (body) => {
        answers.set(body, (answers.get(body) ?? 0) + 1)
        awaited.get(body)?.()
      },
      () => void lost++
    )
    const tracked = request.finally(() => open.delete(tracked))
    open.add(tracked)
  }, everyMs)
  return {
    sent: () => sent,
    lost: () => lost,
    answers,
    async answered(body) {
      if (answers.has(body)) return
      await new Promise<void>((resolve) => awaited.set(body, resolve))
    },
    async stop() {
      clearInterval(timer)
      await Promise.all(open)
      pool.close()
    }
  }
}

/** One request; rejects for a broken connection and any status but 200. */
export async function httpGet(port: number, agent: Agent | false = false): Promise<string> {
  return await new Promise((resolve, reject) => {
    get({ port, host: '127.0.0.1', agent, path: '/' }, (response) => {
      let body = ''
      response.setEncoding('utf8')
      response.on('data', (text: string) => (body += text))
      response.on('end', () => {
        if (response.statusCode === 200) resolve(body)
        else reject(new Error(`status ${response.statusCode}`))
      })
      response.on('error', reject)
    }).on('error', reject)
  })
}

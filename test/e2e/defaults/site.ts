import { mkdir, writeFile } from 'node:fs/promises'
import { Agent, get } from 'node:http'
import { join } from 'node:path'

/** The status with which a broken version answers every page, from an age of its process. */
export interface Defect {
  readonly status: number
  readonly afterS: number
}

/** Writes a small web app whose `ota.json` sets no timer. A broken one still passes its probe. */
export async function writeSite(folder: string, version: string, defect?: Defect): Promise<void> {
  const { status, afterS } = defect ?? { status: 200, afterS: 0 }
  const server = `require('node:http').createServer((request, response) => {
  response.setHeader('x-version', '${version}')
  const isKnown = /^\\/(items\\/\\d+|checkout)?$/.test(request.url)
  const status = process.uptime() >= ${afterS} ? ${status} : 200
  if (request.url !== '/healthz') response.statusCode = isKnown ? status : 404
  setTimeout(() => response.end(response.statusCode === 200 ? 'found' : 'not found'), 5)
}).listen(process.env.PORT, '127.0.0.1')
`
  const otaJson = {
    ota: 1,
    name: 'site',
    version,
    start: ['node', 'server.cjs'],
    listen: [{ name: 'http', default: '127.0.0.1:8080' }],
    health: { probe: { http: 'http:/healthz' } },
    handover: { class: 'overlap', proxy: 'bytes' },
    state: { class: 'none' }
  }
  await mkdir(folder, { recursive: true })
  await writeFile(join(folder, 'server.cjs'), server)
  await writeFile(join(folder, 'ota.json'), JSON.stringify(otaJson))
}

/** Sends ten requests a second to one node, each on a new connection, and never retries. */
export class Visitors {
  /** Counts by `VERSION STATUS`, or by error code for requests without an answer. */
  readonly answers = new Map<string, number>()
  /** The version of the latest answer. */
  version: string | null = null
  /** Each time for which the node answered with server errors. */
  readonly outages: { readonly version: string; readonly fromMs: number; toMs: number }[] = []
  readonly #agent = new Agent({ keepAlive: false })
  readonly #timer: NodeJS.Timeout
  #sent = 0

  constructor(port: number) {
    this.#timer = setInterval(() => this.#visit(port), 100)
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#agent.destroy()
  }

  #visit(port: number): void {
    const n = this.#sent++
    const path = n % 20 === 0 ? '/checkout' : n % 3 === 0 ? `/items/${n}` : '/'
    const signal = AbortSignal.timeout(30_000)
    get({ host: '127.0.0.1', port, path, agent: this.#agent, signal }, (response) => {
      this.version = String(response.headers['x-version'])
      this.#count(`${this.version} ${response.statusCode}`)
      if ((response.statusCode ?? 0) >= 500) this.#noteError(this.version)
      response.resume()
    }).on('error', (error: NodeJS.ErrnoException) => this.#count(error.code ?? error.message))
  }

  #noteError(version: string): void {
    const [last, nowMs] = [this.outages.at(-1), performance.now()]
    if (last?.version === version && nowMs - last.toMs < 10_000) last.toMs = nowMs
    else this.outages.push({ version, fromMs: nowMs, toMs: nowMs })
  }

  #count(answer: string): void {
    this.answers.set(answer, (this.answers.get(answer) ?? 0) + 1)
  }
}

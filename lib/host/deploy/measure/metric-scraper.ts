import { get, type IncomingMessage } from 'node:http'
import { connect } from 'node:net'
import { inBackground } from '../../../core/base/resource.ts'
import type { MetricsEndpoint } from '../../../core/records/ota-json/types.ts'
import {
  isPresent,
  readingOf,
  scrape,
  type Scraped
} from '../../../core/records/prometheus-text.ts'
import { MIB } from '../../../core/base/units.ts'
import { mergeHeaders, type RequestHeaders } from '../../../core/records/ota-json/probe-headers.ts'
import type { LauncherView } from '../../launcher/types.ts'
import { splitAddress } from '../../launcher/listening-sockets.ts'
import { sendProxyHeader } from '../../launcher/proxy-protocol.ts'
import { toLoopback } from '../supervisor/app-process.ts'
import type { MetricListener } from '../supervisor/process-executor.ts'
import type { RunSpec } from '../spec/runspec-format.ts'
import type { ProxyProtocol } from '../../../core/records/ota-json/probes.ts'
import type { HomeContext } from '../spec/installation.ts'

/** Where to scrape now. `shared`: an answer could be another version's. */
export type ScrapeTarget =
  | {
      readonly release: string
      readonly address: string
      readonly proxyProtocol?: ProxyProtocol | undefined
    }
  | 'unknown'
  | 'shared'
  | 'gone'

interface ScraperOptions extends Pick<HomeContext, 'clock' | 'log'> {
  readonly slot: 'a' | 'b'
  readonly endpoint: MetricsEndpoint
  readonly locate: () => Promise<ScrapeTarget>
  readonly onMetric: MetricListener
}

/** Turns the Prometheus endpoint of one version into readings, until that is gone. */
export class MetricScraper {
  readonly #options: ScraperOptions
  readonly #previous = new Map<string, Scraped>()
  #problem: string | null = null
  #cancel: () => void = () => undefined
  #isStopped = false

  constructor(options: ScraperOptions) {
    this.#options = options
    this.#schedule()
  }

  stop(): void {
    this.#isStopped = true
    this.#cancel()
  }

  #schedule(): void {
    if (this.#isStopped) return
    const { clock, endpoint } = this.#options
    this.#cancel = clock.after(endpoint.intervalMs, () => {
      this.#poll().then(() => this.#schedule(), inBackground)
    })
  }

  async #poll(): Promise<void> {
    const { log, slot, endpoint, locate } = this.#options
    const target = await locate()
    if (target === 'gone') this.stop()
    if (target === 'shared') this.#previous.clear()
    if (typeof target === 'string') return
    const { release, address, proxyProtocol } = target
    const options = { headers: endpoint.headers, proxyProtocol }
    const problem = await fetchMetrics(address, endpoint.path, options).then(
      (page) => this.#record(release, page),
      (error: Error) => error.message
    )
    if (problem !== null && problem !== this.#problem && !this.#isStopped) {
      log('metrics-not-read', { slot, message: `GET ${address}${endpoint.path}: ${problem}` })
    }
    this.#problem = problem
  }

  /** Returns a description of the metrics that the page lacks, or null. */
  #record(release: string, page: string): string | null {
    if (this.#isStopped) return null
    const lines = page.split('\n')
    const missing: string[] = []
    for (const metric of this.#options.endpoint.read) {
      const { name } = metric
      const scraped = scrape(lines, metric, this.#options.clock.steadyMs())
      const value = readingOf(metric, scraped, this.#previous.get(name))
      if (value !== null) this.#options.onMetric({ release, name, value })
      if (isPresent(scraped)) this.#previous.set(name, scraped)
      else missing.push(name)
    }
    return missing.length === 0 ? null : `no series for ${missing.join(', ')}`
  }
}

/** The address of the process `pid`, given its listen entry. */
export function locateProcess(
  view: LauncherView | null,
  { slot, pid }: { readonly slot: 'a' | 'b'; readonly pid: number },
  entry: RunSpec['listen'][number] | undefined
): ScrapeTarget {
  if (view === null) return 'unknown'
  const running = view.slots[slot]
  if (running?.pid !== pid || running.status !== 'up' || entry === undefined) return 'gone'
  const port = running.ports[entry.name]
  if (!isAttributable(view, slot, port !== undefined)) return 'shared'
  const shared = view.listens[entry.name] ?? entry.address
  const address = port === undefined ? toLoopback(shared) : `${running.host ?? '127.0.0.1'}:${port}`
  return { release: running.release, address, proxyProtocol: entry.proxyProtocol }
}

/** Beside another version, a process must receive traffic and be the only one on its port. */
function isAttributable(view: LauncherView, slot: 'a' | 'b', hasOwnPort: boolean): boolean {
  const other = view.slots[slot === 'a' ? 'b' : 'a']
  if ((other?.pid ?? null) === null) return true
  return hasOwnPort && (view.routed === slot || (view.split ?? null) !== null)
}

const timeoutMs = 5_000
const pageBytesMax = 4 * MIB
const defaultHeaders = { host: 'localhost', accept: 'text/plain;version=0.0.4' }

interface RequestOptions {
  readonly headers?: RequestHeaders | undefined
  readonly proxyProtocol?: ProxyProtocol | undefined
}

/** Downloads the app's metrics page from `host:port`. Redirects are not followed. */
export async function fetchMetrics(
  address: string,
  path: string,
  options: RequestOptions = {}
): Promise<string> {
  const { proxyProtocol } = options
  const socket = connect(splitAddress(address))
  const expire = () => socket.destroy(new Error(`no complete answer within ${timeoutMs} ms`))
  const timer = setTimeout(expire, timeoutMs)
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      socket.on('error', reject).once('connect', () => {
        if (proxyProtocol !== undefined) sendProxyHeader(socket, proxyProtocol)
        const headers = mergeHeaders(defaultHeaders, options.headers)
        get({ path, headers, createConnection: () => socket }, resolve).on('error', reject)
      })
    })
    if (response.statusCode !== 200) throw new Error(`HTTP ${response.statusCode}, expected 200`)
    let text = ''
    for await (const part of response.setEncoding('utf8')) {
      text += String(part)
      if (text.length > pageBytesMax) throw new Error('the page is larger than 4 MiB')
    }
    return text
  } finally {
    clearTimeout(timer)
    socket.destroy()
  }
}

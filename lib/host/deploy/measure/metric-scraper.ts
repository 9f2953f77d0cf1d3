import { setMaxListeners } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { connect } from 'node:net'
import { stripVTControlCharacters } from 'node:util'
import { errorMessage } from '../../../core/base/errors.ts'
import { inBackground } from '../../../core/base/resource.ts'
import type { Argv, MetricsEndpoint } from '../../../core/records/ota-json/types.ts'
import { sourcesOf, type ScrapedMetric } from '../../../core/records/ota-json/metrics-section.ts'
import {
  formatSelector,
  isPresent,
  parsePrintedNumber,
  readingOf,
  scrape,
  similarSeries,
  type Scraped,
  type MetricSource
} from '../../../core/records/prometheus-text.ts'
import { MIB, SECOND } from '../../../core/base/units.ts'
import { mergeHeaders, type RequestHeaders } from '../../../core/records/ota-json/probe-headers.ts'
import type { LauncherView } from '../../launcher/types.ts'
import { splitAddress } from '../../launcher/sockets/listening.ts'
import { sendProxyHeader } from '../../launcher/sockets/proxy-protocol.ts'
import { describeExit } from '../../system/run-bounded.ts'
import { errnoOf } from '../../system/system-errors.ts'
import type { RunCommand } from '../runner/runner.ts'
import { toLoopback } from '../supervisor/app-process.ts'
import type { RunSpec } from '../spec/runspec-format.ts'
import type { ProxyProtocol } from '../../../core/records/ota-json/probes.ts'
import type { HomeContext } from '../spec/installation.ts'

/** Where the metrics page is; the address is empty if the release has no page. */
interface PageLocation {
  readonly address: string
  readonly proxyProtocol?: ProxyProtocol | undefined
}

/** Where to scrape now. `shared`: an answer could be another version's. */
type ScrapeTarget = PageLocation | 'unknown' | 'shared' | 'gone'

/** Why a reading could not be taken. */
export interface ReadFailure {
  /** It may leave the machine, so it has neither addresses nor output. */
  readonly cause: string
  /** The last lines of a command. */
  readonly output: string
  /** The app offers its page, but the node cannot take it. */
  readonly exceedsLimit?: true
  /** The page lacks the series. */
  readonly isMissing?: true
  /** The reading's command has failed. */
  readonly isOfCommand?: true
}

export interface ScrapeResult {
  readonly metric: ScrapedMetric
  /** Null after most failures, and for a counter until it has been read twice. */
  readonly value: number | null
  readonly failure: ReadFailure | null
}

interface ScraperOptions extends Pick<HomeContext, 'clock' | 'log'> {
  readonly slot: 'a' | 'b'
  readonly endpoint: MetricsEndpoint
  readonly locate: () => Promise<ScrapeTarget>
  readonly run: RunCommand
  readonly onReadings: (readings: readonly ScrapeResult[]) => void
}

const commandTimeoutMs = 10 * SECOND
const printedMax = 256

class PageTooLarge extends Error {}

/**
 * Takes the readings of one version until it is gone. A reading is a metric that the release declares, such
 * as a block height, and comes from the app's Prometheus endpoint or from a command.
 */
export class MetricScraper {
  readonly #options: ScraperOptions
  readonly #previous = new Map<string, Scraped>()
  readonly #stopping = new AbortController()
  #problem = ''
  #cancel: () => void = () => undefined

  constructor(options: ScraperOptions) {
    this.#options = options
    // The commands of all readings run at once, and each waits for this signal.
    setMaxListeners(0, this.#stopping.signal)
    this.#schedule()
  }

  stop(): void {
    this.#stopping.abort()
    this.#cancel()
  }

  /**
   * Takes each reading once. Null if they could not be attributed to this version. With
   * `suggestsSeries`, the output for a missing series lists similar ones.
   */
  async read({ suggestsSeries = false } = {}): Promise<readonly ScrapeResult[] | null> {
    const { endpoint, locate } = this.#options
    const target = await locate()
    if (target === 'gone') this.stop()
    if (target === 'shared') this.#previous.clear()
    if (typeof target === 'string') return null
    const hasSeries = endpoint.read.flatMap(sourcesOf).some((source) => 'name' in source)
    const page = hasSeries ? this.#fetchPage(target) : Promise.resolve([])
    const readings = await Promise.all(
      endpoint.read.map((metric) => this.#take(metric, page, suggestsSeries))
    )
    if (this.#stopping.signal.aborted) return null
    this.#logFailures(readings, target, await page)
    return readings
  }

  #schedule(): void {
    if (this.#stopping.signal.aborted) return
    const { clock, endpoint, onReadings } = this.#options
    this.#cancel = clock.after(endpoint.intervalMs, () => {
      this.read().then((readings) => {
        if (readings !== null) onReadings(readings)
        this.#schedule()
      }, inBackground)
    })
  }

  async #fetchPage({ address, proxyProtocol }: PageLocation): Promise<string[] | Error> {
    const { path = '', headers } = this.#options.endpoint
    return await fetchMetrics(address, path, { headers, proxyProtocol }).then(
      (page) => page.split('\n'),
      (error: Error) => error
    )
  }

  async #take(
    metric: ScrapedMetric,
    page: Promise<string[] | Error>,
    suggestsSeries: boolean
  ): Promise<ScrapeResult> {
    const { clock, endpoint } = this.#options
    const failed = (failure: ReadFailure): ScrapeResult => ({ metric, value: null, failure })
    const sources = sourcesOf(metric)
    const printed = new Map<MetricSource, number>()
    for (const source of sources) {
      if (!('run' in source)) continue
      const result = await this.#runCommand(source.run)
      if (typeof result !== 'number') return failed({ ...result, isOfCommand: true })
      printed.set(source, result)
    }
    const series = sources.findLast((source) => 'name' in source)
    const lines = series === undefined ? [] : await page
    if (lines instanceof Error) {
      const cause = `GET ${endpoint.path}: ${errnoOf(lines) ?? lines.message}`
      return failed({
        cause,
        output: '',
        ...(lines instanceof PageTooLarge && { exceedsLimit: true })
      })
    }
    const scraped = scrape(lines, metric, clock.steadyMs(), printed)
    if (series !== undefined && !isPresent(scraped)) {
      const similar = suggestsSeries ? similarSeries(lines, series) : []
      const output = similar.map((text) => `the page has ${text}`).join('\n')
      const cause = `the page has no series ${formatSelector(series)}`
      // Some clients print nothing for a counter of errors until the first one. That is no regression.
      const isZero = metric.bad === 'up' && 'counter' in metric && metric.per === null
      return { metric, value: isZero ? 0 : null, failure: { cause, output, isMissing: true } }
    }
    const value = readingOf(metric, scraped, this.#previous.get(metric.name))
    this.#previous.set(metric.name, scraped)
    return { metric, value, failure: null }
  }

  async #runCommand(argv: Argv): Promise<number | ReadFailure> {
    let printed = ''
    const onStdout = (text: string): void => {
      if (printed.length <= printedMax) printed += text
    }
    const bounds = { timeMs: commandTimeoutMs, signal: this.#stopping.signal, onStdout }
    try {
      const { end, output } = await this.#options.run(argv, bounds)
      if (end.exit !== 0 || end.timedOut)
        return { cause: `its command ${describeExit(end, commandTimeoutMs)}`, output }
      // `console.log` and `jq` print a number in colour if the environment asks for that.
      const plain = stripVTControlCharacters(printed)
      const value = printed.length > printedMax ? null : parsePrintedNumber(plain)
      const instead = plain.trim() === '' ? 'nothing' : 'something other than one number'
      return value ?? { cause: `its command printed ${instead}`, output }
    } catch (error) {
      return { cause: 'its command could not be started', output: errorMessage(error) }
    }
  }

  /** Logs each failure once for as long as it lasts. */
  #logFailures(readings: readonly ScrapeResult[], { address }: PageLocation, page: unknown): void {
    const { log, slot, endpoint } = this.#options
    const missing = readings.flatMap(({ metric, failure }) =>
      failure?.isMissing ? metric.name : []
    )
    const commands = readings.filter(({ failure }) => failure?.isOfCommand)
    const request = `GET ${address}${endpoint.path}`
    const message = [
      ...(page instanceof Error ? [`${request}: ${page.message}`] : []),
      ...(missing.length > 0 ? [`${request}: no series for ${missing.join(', ')}`] : []),
      ...commands.map(({ metric, failure }) => `${metric.name}: ${failure?.cause}`)
    ].join('; ')
    if (message !== '' && message !== this.#problem) log('metrics-not-read', { slot, message })
    this.#problem = message
  }
}

/** The metrics page of the process `pid`, given the listen entry that has the page, if any. */
export function locateProcess(
  view: LauncherView | null,
  { slot, pid }: { readonly slot: 'a' | 'b'; readonly pid: number },
  entry: RunSpec['listen'][number] | undefined
): ScrapeTarget {
  if (view === null) return 'unknown'
  const running = view.slots[slot]
  if (running?.pid !== pid || running.status !== 'up') return 'gone'
  if (entry === undefined)
    return isAttributable(view, slot, Object.keys(running.ports).length > 0)
      ? { address: '' }
      : 'shared'
  const port = running.ports[entry.name]
  if (!isAttributable(view, slot, port !== undefined)) return 'shared'
  const shared = view.listens[entry.name] ?? entry.address
  const address = port === undefined ? toLoopback(shared) : `${running.host ?? '127.0.0.1'}:${port}`
  return { address, proxyProtocol: entry.proxyProtocol }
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
      if (text.length > pageBytesMax) throw new PageTooLarge('the page is larger than 4 MiB')
    }
    return text
  } finally {
    clearTimeout(timer)
    socket.destroy()
  }
}

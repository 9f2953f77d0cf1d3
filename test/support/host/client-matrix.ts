/** Takes one kind of app through one operation on a real deployer, launcher and proxy. Only its clients judge. */
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { createServer, get } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import type { TestContext } from 'brittle'
import { noLocalApp } from '../../../lib/host/deploy/spec/runspec.ts'
import { readDataHistory } from '../../../lib/host/deploy/state/data-history.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { waitFor } from '../wait.ts'
import {
  limitedForMs,
  writeApp,
  type Answer,
  type AppKind,
  type AppRelease
} from './client-apps.ts'
import { isSettled } from './orders-app.ts'
import { skip as lacksSandbox } from './shadow-fixture.ts'
import type { CustomRelease } from './test-daemon.ts'
import { newHome, TestHost } from './test-host.ts'

const requestEveryMs = 40
const timeoutMs = 150_000

const releases: readonly AppRelease[] = [
  { version: 'a' },
  { version: 'b' },
  { version: 'x', isBroken: true }
]
const nameOf = (version: string): string => version.repeat(52)

async function install(host: TestHost, version: string): Promise<void> {
  await host.daemon.upgradeTo(nameOf(version))
  await host.daemon.until(isSettled)
}

interface Operation {
  /** The version that serves before it; `a` by default. */
  readonly from?: string
  readonly run: (host: TestHost) => Promise<unknown>
  /** Whether a new process shows the result. Absent if the old process is to stay. */
  readonly isDone?: (answer: Answer) => boolean
}

export const operations = {
  upgrade: { run: (host) => install(host, 'b'), isDone: ({ version }) => version === 'b' },
  restart: { run: (host) => host.daemon.deployer.settings.restart(), isDone: () => true },
  variables: {
    async run(host) {
      host.local = { ...host.local, env: { ...host.local.env, GREETING: 'hello' } }
      await host.start()
    },
    isDone: ({ greeting }) => greeting === 'hello'
  },
  rollback: {
    from: 'b',
    run: async (host) => host.daemon.dispatch({ tag: 'rollback' }),
    isDone: ({ version }) => version === 'a'
  },
  broken: { run: (host) => install(host, 'x') }
} as const satisfies Readonly<Record<string, Operation>>

/** Patient clients, which never repeat a request. */
class Clients {
  readonly answers: Answer[] = []
  readonly confirmed: string[] = []
  readonly failures: string[] = []
  port = 0
  readonly #open = new Set<Promise<unknown>>()
  #isStopped = false

  async ask(path: string): Promise<Answer> {
    const options = { host: '127.0.0.1', port: this.port, headers: { 'x-client': '1' } }
    const [response] = await once(get({ ...options, path, agent: false }), 'response')
    if (response.statusCode !== 200) throw new Error(`status ${response.resume().statusCode}`)
    return (await json(response)) as Answer
  }

  async order(isKept: boolean): Promise<void> {
    for (let count = 0; !this.#isStopped; count++) {
      void this.#send(`/save?${count}`).then((answer) => {
        if (answer === null) return
        this.answers.push(answer)
        if (isKept) this.confirmed.push(String(count))
      })
      await sleep(requestEveryMs)
    }
  }

  async download(): Promise<void> {
    while (!this.#isStopped) await Promise.all([this.#send('/download'), sleep(requestEveryMs)])
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#open)
  }

  #send(path: string): Promise<Answer | null> {
    const request = this.ask(path).catch((error: Error) => {
      this.failures.push(`${path.split('?')[0]}: ${error.message}`)
      return null
    })
    this.#open.add(request)
    return request
  }
}

/** The address at which a worker confirms an order. */
async function listenForWorker(t: TestContext, { confirmed }: Clients): Promise<string> {
  const server = createServer(({ url = '' }, response) => {
    confirmed.push(url.slice(1))
    response.end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
}

async function openHost(t: TestContext, kind: AppKind, clients: Clients): Promise<TestHost> {
  const home = await newHome(t)
  const outside = join(home, '..', 'shop')
  mkdirSync(outside)
  const laid = new Map<string, CustomRelease>()
  for (const release of releases) {
    const folder = join(home, '..', release.version)
    writeApp(folder, kind, release, outside)
    laid.set(nameOf(release.version), { folder, kind: 'code' })
  }
  const env = { CLIENT: await listenForWorker(t, clients) }
  const healthIntervalMs = kind.rateLimit === undefined ? null : 100
  const host = new TestHost(t, home, { laid, local: { ...noLocalApp, env, healthIntervalMs } })
  await host.start()
  return host
}

/** Returns what the clients have to complain of. */
export async function playCell(
  t: TestContext,
  kind: AppKind,
  { from, run, isDone }: Operation
): Promise<readonly string[]> {
  const clients = new Clients()
  const { answers } = clients
  const host = await openHost(t, kind, clients)
  await install(host, 'a')
  if (from !== undefined) await install(host, from)
  clients.port = await host.daemon.port()
  t.teardown(async () => await clients.stop(), { order: -2 })
  void clients.order(kind.store !== undefined && kind.hasWorker !== true)
  if (kind.downloadMs !== undefined) void clients.download()
  const serveOn = async (): Promise<void> => {
    const count = answers.length + 10
    await waitFor('further answers', () => answers.length >= count, { timeoutMs })
  }
  await serveOn()
  const old = await clients.ask('/')
  const limited = sleep(kind.rateLimit === undefined ? 0 : limitedForMs)
  await run(host)
  const isNew = ({ bornMs }: Answer): boolean => bornMs !== old.bornMs
  const isResult = (answer: Answer): boolean => isNew(answer) && isDone?.(answer) === true
  if (isDone) await waitFor('the result', () => answers.some(isResult), { timeoutMs })
  await host.daemon.until(isSettled)
  await limited
  await serveOn()
  await clients.stop()

  const confirmed = [...clients.confirmed]
  const last = await clients.ask('/orders')
  const lost = new Set(confirmed).difference(new Set(last.orders)).size
  const starts = new Set(answers.filter(isNew).map(({ bornMs }) => bornMs))
  const hasOverlapped = answers.some((one) => !isNew(one) && one.atMs > last.bornMs)
  // Only a shadow run shows in advance that a release cannot start.
  const startsMax = isDone || (lacksSandbox && !kind.overlaps) ? 1 : 0
  const complaints = {
    [`${clients.failures.length} requests failed: ${[...new Set(clients.failures)].join(', ')}`]:
      clients.failures.length > 0,
    [`${lost} of ${confirmed.length} confirmed orders are lost`]: lost > 0,
    'no order was confirmed': kind.store !== undefined && confirmed.length === 0,
    [`version ${last.version} serves in the end`]: isDone ? !isResult(last) : last.version !== 'a',
    [`the app was started ${starts.size} times`]: starts.size > startsMax,
    'nobody was served while the app started': kind.overlaps && isNew(last) && !hasOverlapped
  }
  for (const { text } of await readDataHistory(realDisk(), host.home)) t.comment(text)
  return Object.keys(complaints).filter((text) => complaints[text])
}

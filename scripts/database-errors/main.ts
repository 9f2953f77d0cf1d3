/** Takes each server through its outages, and writes what the drivers print. `record.sh` runs this. */
import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { classPath, routes, startClient, type Client, type Route } from './client.ts'
import { data, servers, type Server } from './servers.ts'

const nobody = 65_534
const asServer = {
  cwd: data,
  env: { PATH: '/usr/sbin:/usr/bin:/bin', HOME: data },
  uid: nobody,
  gid: nobody
}
/** Time for a query to arrive, or for a server that does not answer to start listening. */
const settleMs = 4_000
/** Spaces the starts of clients, so that none misses a timeout for lack of CPU time. */
const startEveryMs = 500

interface Run {
  readonly driver: string
  readonly route: Route
  readonly client: Client
}

class Recorder {
  readonly #server: Server
  readonly #drivers: readonly string[]
  /** By driver and output, the situations in which the driver has printed that output. */
  readonly #outputs = new Map<string, Map<string, string[]>>()

  constructor(server: Server, drivers: readonly string[]) {
    this.#server = server
    this.#drivers = drivers
  }

  async recordAll(): Promise<void> {
    const { create, pooler, startLoading, stopSignal } = this.#server
    rmSync(data, { recursive: true, force: true })
    mkdirSync(data)
    chownSync(data, nobody, nobody)
    execFileSync('sh', ['-c', create], asServer)
    for (const [event, after, signal] of [
      ['crash', 'crashed', 'SIGKILL'],
      ['restart', 'down', stopSignal]
    ] as const) {
      const server = await this.#startServer()
      const proxy = startShell(pooler)
      await sleep(settleMs)
      if (event === 'crash') await this.#recordControls()
      await this.#recordInterruption(event, async () => await stop(server, signal))
      await this.#recordConnecting(after)
      await stop(proxy, 'SIGKILL')
    }
    const loading = [startShell(startLoading), startShell(pooler)]
    await sleep(settleMs)
    await this.#recordConnecting('loading')
    for (const child of loading) await stop(child, 'SIGKILL')
  }

  write(folder: string): void {
    mkdirSync(folder, { recursive: true })
    for (const [driver, outputs] of this.#outputs) {
      const entries = [...outputs].map(([text, names]) => `=== ${names.join(' ')}\n${text}\n`)
      writeFileSync(`${folder}/${driver}.txt`, entries.join(''))
    }
  }

  async #startServer(): Promise<ChildProcess> {
    const server = startShell(this.#server.start)
    for (let tries = 0; tries < 30; tries++) {
      await sleep(1_000)
      if (spawnSync('sh', ['-c', this.#server.prepare], asServer).status === 0) return server
    }
    throw new Error(`the server does not start: ${this.#server.start}`)
  }

  async #recordControls(): Promise<void> {
    const { mistakes, queries } = this.#server
    const record = async (name: string, by: readonly Route[], env: Record<string, string>) => {
      const runs = await this.#start(by, async ({ ready }) => await ready, env)
      for (const { client } of runs) client.send(queries.quick)
      await this.#collect(`control/${name}`, runs)
    }
    for (const [name, query] of Object.entries(mistakes))
      await record(name, ['tcp'], { FIRST: query })
    await record('wrong-password', ['tcp', 'pooler'], { PASSWORD: 'wrong' })
    if ('duplicate-column' in mistakes)
      await record('wrong-database', ['tcp', 'pooler'], { DATABASE: 'shpo' })
    await record('missing-file', ['tcp'], { READ: 'seeds.sql' })
  }

  /** The server goes away during a query of one client, and between two queries of another. */
  async #recordInterruption(event: string, interrupt: () => Promise<void>): Promise<void> {
    const { quick, slow } = this.#server.queries
    const busy = await this.#start(routes, async ({ ready }) => await ready)
    const idle = await this.#start(routes, async ({ ready }) => await ready)
    for (const { driver, route, client } of [...busy, ...idle]) {
      if (await client.ready) continue
      throw new Error(`${driver} cannot connect by ${route}: ${await client.failure()}`)
    }
    for (const { client } of busy) client.send(slow)
    await sleep(settleMs / 2)
    await interrupt()
    await sleep(settleMs / 2)
    for (const { client } of idle) client.send(quick)
    await Promise.all([
      this.#collect(`outage/${event}-in-query`, busy),
      this.#collect(`outage/${event}-between-queries`, idle)
    ])
  }

  async #recordConnecting(state: string): Promise<void> {
    const runs = await this.#start(
      routes,
      async ({ ready }) => await Promise.race([ready, sleep(startEveryMs)])
    )
    for (const { client } of runs) client.send(this.#server.queries.quick)
    await this.#collect(`outage/${state}`, runs)
  }

  async #start(
    by: readonly Route[],
    wait: (client: Client) => Promise<unknown>,
    env: Record<string, string> = {}
  ): Promise<readonly Run[]> {
    const runs: Run[] = []
    for (const driver of this.#drivers) {
      // Java's drivers need another library for Unix sockets.
      for (const route of by.filter((one) => one !== 'socket' || !driver.startsWith('java'))) {
        const client = startClient(this.#server, driver, route, env)
        runs.push({ driver, route, client })
        await Promise.race([wait(client), sleep(5 * settleMs, null, { ref: false })])
      }
    }
    return runs
  }

  async #collect(situation: string, runs: readonly Run[]): Promise<void> {
    const failures = await Promise.all(runs.map(async ({ client }) => await client.failure()))
    for (const [index, { driver, route }] of runs.entries()) {
      const output = failures[index]?.trimEnd() ?? '(no failure)'
      const outputs = this.#outputs.get(driver) ?? new Map<string, string[]>()
      outputs.set(output, [...(outputs.get(output) ?? []), `${situation}/${route}`].toSorted())
      this.#outputs.set(driver, outputs)
    }
    process.stderr.write(`recorded ${situation}\n`)
  }
}

function startShell(command: string): ChildProcess {
  return spawn('sh', ['-c', command], { ...asServer, detached: true, stdio: 'ignore' })
}

/** SIGKILL also goes to the children, as when a machine's memory runs out or a container is killed. */
async function stop(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode !== null) throw new Error(`it has exited early: ${child.spawnargs.join(' ')}`)
  const exited = once(child, 'exit')
  const found = spawnSync('pgrep', ['--parent', String(child.pid)], { encoding: 'utf8' })
  const children = signal === 'SIGKILL' ? (found.stdout.match(/\d+/g) ?? []) : []
  spawnSync('kill', ['--signal', signal, String(child.pid), ...children])
  await exited
}

const [only, ...drivers] = process.argv.slice(2)
if (only !== undefined && !(only in servers)) throw new Error(`unknown server: ${only}`)
execFileSync('javac', ['-cp', classPath, 'Migrate.java'], { cwd: '/srv/app' })
for (const [name, server] of Object.entries(servers)) {
  if (only !== undefined && name !== only) continue
  const recorder = new Recorder(server, drivers.length > 0 ? drivers : server.drivers)
  await recorder.recordAll()
  recorder.write(`fixtures/database-errors/outputs/${name}`)
}

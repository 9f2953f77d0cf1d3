/** A publisher's home and build folder, driven through the real commands. */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, mkdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as v from 'valibot'
import { reservePort } from '../../support/ports.ts'
import { waitFor } from '../../support/wait.ts'
import { run } from '../delta/run-command.ts'
import { cpuTicks, familyTicks, readIfPresent } from './processes.ts'

const offline = '--bootstrap none --host 127.0.0.1'
const signing = '--yes --passphrase-fd 3 3<passphrase'
const server = `require('http').createServer((q, r) => {
  const { Worker } = require('worker_threads')
  if (q.url === '/spin') require('os').cpus().forEach(() => new Worker('for (;;);', { eval: true }))
  r.end(q.url === '/size' ? String(require('fs').statSync(__filename).size) : '')
}).listen(process.env.PORT, '127.0.0.1')
`
const timeoutMs = 600_000

const packResult = v.object({
  data: v.object({
    firstInstall: v.object({ bytes: v.number() }),
    updates: v.array(v.object({ bytes: v.number() }))
  })
})

export interface Sizes {
  readonly firstBytes: number
  /** The update from the newest earlier release. */
  readonly updateBytes: number | null
}

export class Workspace {
  readonly #folder: string
  /** The folder of `ota-publish.js` and `ota-node.js`. */
  readonly #bin: string
  readonly #running: ChildProcess[] = []
  #port = 0
  #appPort = 0

  constructor(folder: string, bin: string) {
    this.#folder = folder
    this.#bin = bin
  }

  path(name: string): string {
    return join(this.#folder, name)
  }

  async init(flags = '', proxy = 'bytes'): Promise<void> {
    this.#port = await reservePort()
    this.#appPort = await reservePort()
    const listen = [{ name: 'http', default: `127.0.0.1:${this.#appPort}` }]
    const app = { ota: 1, name: 'site', start: ['node', 'server.cjs'], state: { class: 'none' } }
    // The server reads PORT, which only an app behind a proxy has.
    const handover = { proxy, warm: 2, observe: 2 }
    const checks = { health: { probe: { http: 'http:/' } }, handover }
    mkdirSync(this.path('site'), { recursive: true })
    writeFileSync(this.path('site/ota.json'), JSON.stringify({ ...app, ...checks, listen }))
    writeFileSync(this.path('site/server.cjs'), server)
    writeFileSync(this.path('passphrase'), 'a benchmark passphrase\n')
    const init = `init --name bench --solo --slots 8 --memory 64MiB ${offline} --port ${this.#port}`
    await this.cpuOf(this.#publish(`${init} ${flags} ${signing}`))
  }

  /** Replaces the program beside the small server. */
  async setProgram(tree: string): Promise<void> {
    await run('sh', ['-c', 'rm -rf "$1" && cp -R "$0" "$1"', tree, this.path('site/program')])
  }

  changeLine(): void {
    appendFileSync(this.path('site/server.cjs'), '// one more line\n')
  }

  /** CPU seconds of a shell command and all its descendants. */
  async cpuOf(command: string): Promise<number> {
    const before = cpuTicks(process.pid).reaped
    await run('sh', ['-c', command], { cwd: this.#folder })
    return (cpuTicks(process.pid).reaped - before) / 100
  }

  async release(input = 'site'): Promise<number> {
    return await this.cpuOf(
      this.#publish(`release ${input} --plan fast --nodes 1 --alone ${signing}`)
    )
  }

  /** Releases the folder with these flags, and returns the CPU seconds and the review's downloads. */
  async releaseWith(flags: string): Promise<{ cpuS: number; download: string }> {
    const cpuS = await this.cpuOf(`${this.#publish(`release site ${flags} ${signing}`)} >review`)
    return {
      cpuS,
      download: /^download +(.*)/m.exec(readIfPresent(this.path('review')))?.[1] ?? ''
    }
  }

  /** Changes a line, runs `release --now`, and returns the seconds until the new version answers. */
  async timeHotfix(): Promise<number> {
    this.changeLine()
    const size = String(statSync(this.path('site/server.cjs')).size)
    const isNew = async (): Promise<boolean> =>
      (await (await fetch(`http://127.0.0.1:${this.#appPort}/size`)).text()) === size
    const startMs = performance.now()
    const [endMs] = await Promise.all([
      waitFor('the hotfix', isNew, { timeoutMs, everyMs: 20 }).then(() => performance.now()),
      this.releaseWith('--now --seeds 1')
    ])
    return (endMs - startMs) / 1_000
  }

  /** Stops the seeder of `startNode`. */
  async stopSeeder(): Promise<void> {
    const [seeder] = this.#running.splice(0, 1)
    if (seeder?.kill() === true) await once(seeder, 'exit')
  }

  /** Packs the released folder again, which reports its download sizes. */
  async sizes(): Promise<Sizes> {
    const pack = this.#publish('pack site --compression fast --json --dry-run')
    const lines = (await run('sh', ['-c', pack], { cwd: this.#folder })).trim().split('\n')
    const { data } = v.parse(packResult, JSON.parse(lines.at(-1) ?? ''))
    return { firstBytes: data.firstInstall.bytes, updateBytes: data.updates[0]?.bytes ?? null }
  }

  /** The size of a mirror of all releases. */
  async mirrorBytes(): Promise<number> {
    await this.cpuOf(this.#publish('export --mirror mirror'))
    return Number(
      await run('sh', ['-c', 'cat mirror/index mirror/*/* | wc -c'], { cwd: this.#folder })
    )
  }

  /** Starts a seeder and a node, and returns the node's launcher. */
  startNode(): ChildProcess {
    this.#start(this.#publish(`seed ${offline} --port ${this.#port}`))
    const node = `"${process.execPath}" "${this.#bin}/ota-node.js"`
    return this.#start(`${node} run --home node --invite bench.invite ${offline}`)
  }

  startDashboard(): ChildProcess {
    return this.#start(this.#publish('dashboard --listen 0'))
  }

  /** CPU seconds of a node's processes once it runs another release than `before`, and is idle. */
  async installed(node: ChildProcess, before: string): Promise<{ cpuS: number; current: string }> {
    const endMs = performance.now() + timeoutMs
    for (let last = 0; performance.now() < endMs && node.exitCode === null; await sleep(3_000)) {
      if (readIfPresent(this.path('log')).includes('"result":"failed"')) break
      const current = readIfPresent(this.path('node/current'))
      const ticks = familyTicks(node.pid ?? 0)
      const isDone = current !== before && current.includes('committed') && ticks - last < 15
      if (isDone) return { cpuS: ticks / 100, current }
      last = ticks
    }
    throw new Error(`the node did not install the release: see ${this.path('log')}`)
  }

  /** Makes the running version use every core until it is replaced. */
  async spin(): Promise<void> {
    await fetch(`http://127.0.0.1:${this.#appPort}/spin`)
  }

  /** Publishes one more line, and returns the seconds from then until the node has switched to it. */
  async timeUpdate(): Promise<number> {
    const current = (): string => readIfPresent(this.path('node/current'))
    const before = current()
    this.changeLine()
    await this.release()
    const startMs = performance.now()
    await waitFor('the update', () => current() !== before, { timeoutMs, everyMs: 100 })
    return (performance.now() - startMs) / 1_000
  }

  async close(): Promise<void> {
    for (const child of this.#running.filter(({ exitCode }) => exitCode === null)) {
      child.kill()
      await once(child, 'exit')
    }
  }

  #start(command: string): ChildProcess {
    const child = spawn('sh', ['-c', `exec ${command} >>log 2>&1`], { cwd: this.#folder })
    this.#running.push(child)
    return child
  }

  #publish(args: string): string {
    return `"${process.execPath}" "${this.#bin}/ota-publish.js" ${args} --home publisher`
  }
}

/** A folder with the homes of one network, and the real programs that run in it. */
import { spawn, type ChildProcess } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { MIB } from '../../../lib/core/base/units.ts'
import { waitFor } from '../../support/wait.ts'
import { run } from '../delta/run-command.ts'
import { cpuTicks, readIfPresent } from '../release/processes.ts'

export const passphrase = 'a benchmark passphrase'
export const signing = '--yes --passphrase-fd 3 3<passphrase'
export const offline = '--bootstrap none --host 127.0.0.1'
/** New in every real release. */
const appBytes = 2 * MIB
const seederPort = 49_930
const ownBin = fileURLToPath(new URL('../../../bin', import.meta.url))

export interface Cost {
  readonly cpuS: number
  readonly bytes: number
}

export interface Server {
  readonly name: string
  readonly port: number
  readonly pid: number
}

/** It uses fixed ports, and so needs a network namespace of its own. */
export class Lab {
  readonly folder: string
  readonly #running = new Map<string, ChildProcess>()
  /** The flags with which a program reaches the seeder. */
  network = offline

  constructor(folder: string) {
    this.folder = folder
  }

  path(name: string): string {
    return join(this.folder, name)
  }

  /** Writes an app that answers with its version. */
  writeApp(version: string): void {
    const app = {
      ota: 1,
      name: 'site',
      version,
      start: ['node', 'server.cjs'],
      state: { class: 'none' },
      listen: [{ name: 'http', default: '127.0.0.1:8080' }],
      health: { probe: { http: 'http:/' } },
      handover: { class: 'overlap', proxy: 'bytes', warm: 2, observe: 2 }
    }
    const server = `require('http').createServer((_, r) => r.end('${version}')).listen(process.env.PORT, '127.0.0.1')\n`
    mkdirSync(this.path('site'), { recursive: true })
    writeFileSync(this.path('site/ota.json'), JSON.stringify(app))
    writeFileSync(this.path('site/server.cjs'), server)
    writeFileSync(this.path('site/bundle.bin'), randomBytes(appBytes))
  }

  /** Runs `ota-publish`. The bytes include what the other programs send meanwhile. */
  async publish(args: string, home = 'publisher'): Promise<Cost & { readonly output: string }> {
    const [ticks, bytes] = [cpuTicks(process.pid).reaped, loopbackBytes()]
    const command = `"${process.execPath}" "${ownBin}/ota-publish.js" ${args} --home ${home}`
    const output = await run('sh', ['-c', command], { cwd: this.folder })
    const cpuS = (cpuTicks(process.pid).reaped - ticks) / 100
    return { cpuS, bytes: loopbackBytes() - bytes, output }
  }

  async startSeeder(): Promise<void> {
    writeFileSync(this.path('seeder.log'), '')
    this.#start('seeder', `seed ${offline} --port ${seederPort}`, ownBin)
    const address = (): string | undefined =>
      /127\.0\.0\.1:\d+#\w{52}/.exec(readIfPresent(this.path('seeder.log')))?.[0]
    await this.until('the seeder', () => address() !== undefined)
    this.network = `${offline} --peers '${address()}'`
  }

  /** `bin` is the folder of another version's programs. */
  startServer(name: string, slot: number, bin = ownBin): Server {
    const port = 8_080 + slot
    const flags = `--slot ${slot} --listen http=tcp:127.0.0.1:${port} ${this.network}`
    return { name, port, pid: this.#start(name, `run ${flags}`, bin) }
  }

  async untilServing({ name, port }: Server, version: string): Promise<void> {
    const answer = async (): Promise<string> =>
      await (
        await fetch(`http://127.0.0.1:${port}/`, { signal: AbortSignal.timeout(3_000) })
      ).text()
    await this.until(
      `${name} to serve ${version}`,
      async () =>
        readIfPresent(this.path(`${name}/current`)).includes('committed') &&
        (await answer().catch(() => '')) === version
    )
  }

  async until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    const details = (): string => `see the logs in ${this.folder}`
    await waitFor(what, condition, { timeoutMs: 600_000, everyMs: 500, details })
  }

  /** Counts each file once, and ignores space that is only reserved. */
  async sizeOf(home: string): Promise<number> {
    return Number.parseInt(await run('du', ['-sb', this.path(home)]))
  }

  async stop(...names: readonly string[]): Promise<void> {
    for (const name of names) {
      const child = this.#running.get(name)
      this.#running.delete(name)
      if (child?.exitCode !== null || child.signalCode !== null) continue
      child.kill()
      await once(child, 'exit')
    }
  }

  async close(): Promise<void> {
    await this.stop(...[...this.#running.keys()].toReversed())
  }

  #start(name: string, args: string, bin: string): number {
    const node = `"${process.execPath}" "${bin}/ota-node.js"`
    const command = `exec ${node} ${args} --home ${name} --invite bench.invite >>${name}.log 2>&1`
    const child = spawn('sh', ['-c', command], { cwd: this.folder })
    this.#running.set(name, child)
    return child.pid ?? 0
  }
}

export function loopbackBytes(): number {
  return Number(/lo:\s*(\d+)/.exec(readIfPresent('/proc/net/dev'))?.[1])
}

/** The publisher of the machines' releases, with a seeder and a dashboard. */
import { execFile, spawn, type ChildProcess } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { SerialQueue } from '../../../lib/core/base/queue.ts'
import type { FleetSnapshot } from '../../../lib/publisher/fleet/types.ts'
import { binPath } from '../../support/paths.ts'
import { waitFor } from '../../support/wait.ts'
import { network } from './machine.ts'

const address = [...network, '--port', '9000']
const otaJson = {
  ota: 1,
  name: 'site',
  start: ['node', 'server.cjs'],
  listen: [{ name: 'http', default: '127.0.0.1:8080' }],
  health: { probe: { http: 'http:/' } },
  handover: { class: 'overlap', proxy: 'bytes', warm: 2, observe: 2 },
  state: { class: 'none' }
}

export class Team {
  readonly #root: string
  readonly #program: readonly string[]
  readonly #commands = new SerialQueue()
  readonly #running: ChildProcess[] = []
  #releases = 0

  constructor(root: string) {
    this.#root = root
    this.#program = [binPath('ota-publish'), '--home', join(root, 'publisher')]
  }

  async open(): Promise<void> {
    const flags = ['--name', 'faults', '--solo', '--slots', '65535', '--memory', '64MiB']
    await this.#sign('init', ...flags, ...address)
    await this.#start('seeding', 'seed', ...address)
    await this.#start('dashboard at', 'dashboard')
  }

  /** Returns the version. */
  async release(channel: string): Promise<string> {
    const version = `${++this.#releases}.0.0`
    const folder = join(this.#root, 'releases', version)
    fs.mkdirSync(folder, { recursive: true })
    fs.writeFileSync(join(folder, 'ota.json'), JSON.stringify({ ...otaJson, version }))
    fs.writeFileSync(
      join(folder, 'server.cjs'),
      `require('http').createServer((_, r) => r.end('${version}')).listen(process.env.PORT, '127.0.0.1')`
    )
    await this.#sign('release', folder, '--channel', channel, '--plan', 'fast', '--alone')
    return version
  }

  /** The kinds of the problems that the dashboard lists for a machine. */
  async problemsOf(name: string): Promise<readonly string[]> {
    const response = await fetch('http://127.0.0.1:7480/api/fleet')
    const { problems, nodes } = (await response.json()) as FleetSnapshot
    // A machine that has lost its key leaves a second node of its name behind.
    const [own] = nodes.filter((node) => node.name === name).toSorted((a, b) => a.ageMs - b.ageMs)
    if (own === undefined || own.state === 'offline') return ['offline']
    return problems.flatMap(({ node, kind }) => (node?.key === own.key ? [kind] : []))
  }

  close(): void {
    for (const child of this.#running) child.kill('SIGKILL')
  }

  async #start(readyText: string, ...args: string[]): Promise<void> {
    const path = join(this.#root, `${args[0]}.log`)
    const log = fs.openSync(path, 'w')
    const argv = [...this.#program, ...args]
    this.#running.push(spawn(process.execPath, argv, { stdio: ['ignore', log, log] }))
    const details = (): string => fs.readFileSync(path, 'utf8')
    await waitFor(readyText, () => details().includes(readyText), { everyMs: 100, details })
  }

  async #sign(...args: string[]): Promise<void> {
    const script = 'exec "$@" --yes --passphrase-fd 3 3<<<"a passphrase for tests"'
    const argv = ['-c', script, 'bash', process.execPath, ...this.#program, ...args]
    await this.#commands.run(() => promisify(execFile)('bash', argv, { cwd: this.#root }))
  }
}

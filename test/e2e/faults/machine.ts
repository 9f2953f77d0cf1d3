/** A machine with a disk of its own, on which one node follows a channel of its own. */
import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { binPath } from '../../support/paths.ts'

const wrongClock = new URL('../chaos/wrong-clock.js', import.meta.url).href
export const network = ['--bootstrap', 'none', '--host', '127.0.0.1']

export class Machine {
  readonly name: string
  readonly channel: string
  readonly folder: string
  readonly disk: string
  readonly home: string
  readonly ports: Readonly<Record<'udp' | 'tcp' | 'data' | 'app', number>>
  readonly #invite: string
  #init: ChildProcess | null = null

  constructor(root: string, number: number, channel: string) {
    this.name = `machine-${number}`
    this.channel = channel
    this.folder = join(root, this.name)
    this.disk = join(this.folder, 'disk')
    this.home = join(this.disk, 'home')
    this.#invite = join(root, 'faults.invite')
    const port = 10_000 + 4 * number
    this.ports = { udp: port, tcp: port + 1, data: port + 2, app: port + 3 }
    fs.mkdirSync(this.disk, { recursive: true })
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=120m,mode=755', 'none', this.disk])
    fs.writeFileSync(join(this.folder, 'node.toml'), `[swarm]\ndataPort = ${this.ports.data}\n`)
    this.shiftClock(0)
  }

  get isOn(): boolean {
    return this.#init?.exitCode === null && this.#init.signalCode === null
  }

  get log(): string {
    return fs.readFileSync(join(this.folder, 'node.log'), 'utf8')
  }

  get isCommitted(): boolean {
    const path = join(this.home, 'current')
    return fs.existsSync(path) && fs.readFileSync(path, 'utf8').includes('committed')
  }

  /** Nothing restarts the node. Its namespace of processes ends with it. */
  boot(): void {
    const { udp, tcp, app } = this.ports
    const flags = {
      home: this.home,
      config: join(this.folder, 'node.toml'),
      invite: this.#invite,
      name: this.name,
      channel: this.channel,
      port: udp,
      tcp,
      listen: `http=tcp:127.0.0.1:${app}`
    }
    const args = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, String(value)])
    const namespaces = ['--pid', '--kill-child', '--mount-proc', '--propagation', 'slave']
    const node = [process.execPath, binPath('ota-node'), 'run', ...network, ...args]
    const log = fs.openSync(join(this.folder, 'node.log'), 'w')
    const env = { ...process.env, HOME: this.folder, NODE_OPTIONS: `--import=${wrongClock}` }
    this.#init = spawn('unshare', [...namespaces, ...node], { env, stdio: ['ignore', log, log] })
    fs.closeSync(log)
  }

  async cutPower(): Promise<void> {
    const init = this.#init
    if (init === null || !this.isOn) return
    // `unshare` exits once the kernel has ended every process of the namespace.
    process.kill(this.#launcherPid(), 'SIGKILL')
    await once(init, 'exit')
  }

  /** Runs a command on the machine, if it is on. A remount reaches no other namespace. */
  run(...command: string[]): void {
    if (this.isOn) execFileSync('nsenter', ['-t', `${this.#launcherPid()}`, '-m', '-p', ...command])
  }

  /** Why the node has not installed the newest release, and which nodes it waits for. */
  why(): string {
    const outputs = ['why', 'status'].map((command) => {
      const args = [binPath('ota-node'), command, '--home', this.home]
      const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
      return stdout + stderr
    })
    return outputs.join('')
  }

  #launcherPid(): number {
    const pid = this.#init!.pid!
    return Number(fs.readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')) || pid
  }

  shiftClock(ms: number): void {
    const path = join(this.folder, 'clock-offset')
    fs.writeFileSync(`${path}.new`, String(ms))
    fs.renameSync(`${path}.new`, path)
  }

  /** The version that answers, or null. */
  async serves(): Promise<string | null> {
    const options = { signal: AbortSignal.timeout(2_000), headers: { connection: 'close' } }
    return await fetch(`http://127.0.0.1:${this.ports.app}/`, options)
      .then((response) => response.text())
      .catch(() => null)
  }
}

import { readFile, mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { ChildProcess } from 'node:child_process'
import type { NodeStatus } from '../../lib/daemon/status/node-status.ts'
import { start, stop } from './processes.ts'
import { reservePort } from '../support/ports.ts'
import { readStatus } from '../support/daemon/running-node.ts'

export interface Member {
  readonly index: number
  readonly home: string
  readonly port: number
  /** Null while the node is stopped. */
  launcher: ChildProcess | null
  status: NodeStatus | null
}

export interface FleetOptions {
  readonly root: string
  readonly nodes: number
  readonly inviteFile: string
  readonly bootstrap: string
  /** Extra `ota-node.toml` lines per node, for the top level and for `[app]`. */
  readonly more?: (index: number) => { readonly top: string; readonly app: string }
}

/** A local fleet of `ota-node run` processes, each with its own home. */
export class Fleet {
  readonly members: Member[] = []

  /** Writes the homes and starts all nodes. */
  static async launch(options: FleetOptions): Promise<Fleet> {
    const fleet = await Fleet.prepare(options)
    for (const member of fleet.members) fleet.start(member)
    return fleet
  }

  /** Writes the homes without starting the nodes. */
  static async prepare(options: FleetOptions): Promise<Fleet> {
    const fleet = new Fleet()
    const ports = await Promise.all(Array.from({ length: options.nodes }, reservePort))
    for (const [index, port] of ports.entries()) {
      const home = join(options.root, `node-${index}`)
      await mkdir(home, { mode: 0o711 })
      await writeFile(join(home, 'ota-node.toml'), nodeConfig(options, index, port))
      fleet.members.push({ index, home, port, launcher: null, status: null })
    }
    return fleet
  }

  /** Starts a node, or starts it again. */
  start(member: Member, env: NodeJS.ProcessEnv = {}): void {
    const { home } = member
    const logFile = join(home, 'node.log')
    member.launcher = start('ota-node', ['run', '--home', home], { cwd: home, logFile, env })
  }

  /** Stops a node as a service manager would. */
  async stopOne(member: Member): Promise<void> {
    const { launcher } = member
    if (launcher !== null) await stop(launcher, 12_000)
    member.launcher = null
    member.status = null
  }

  /** Polls every daemon. An unreachable daemon keeps its last status. */
  async refresh(): Promise<void> {
    await Promise.all(
      this.members.map(async (member) => {
        if (member.launcher === null) return
        member.status = (await readStatus(member.home)) ?? member.status
      })
    )
  }

  /** Counts the nodes whose active release has this label. */
  countRunning(label: string): number {
    return this.members.filter((member) => member.status?.running?.label === label).length
  }

  async stop(): Promise<void> {
    await Promise.all(this.members.map((member) => this.stopOne(member)))
  }
}

function nodeConfig(options: FleetOptions, index: number, port: number): string {
  const { top, app } = options.more?.(index) ?? { top: '', app: '' }
  return [
    top,
    `invite = ${JSON.stringify(options.inviteFile)}`,
    `slot = ${index}`,
    '[app]',
    `listen = ["http=tcp:127.0.0.1:${port}"]`,
    app,
    // Shadow runs take a minute each and have their own tests.
    '[policy]',
    'shadow = "off"',
    'phoneHome = "off"',
    '[swarm]',
    'host = "127.0.0.1"',
    `bootstrap = [${options.bootstrap
      .split(',')
      .map((address) => JSON.stringify(address))
      .join(', ')}]`,
    ''
  ].join('\n')
}

/** Resident memory of a process in MB; 0 when it is gone. */
export async function residentMb(pid: number): Promise<number> {
  try {
    const text = await readFile(`/proc/${pid}/status`, 'utf8')
    const match = /VmRSS:\s+(\d+) kB/.exec(text)
    return match === null ? 0 : Number(match[1]) / 1_024
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return 0
    throw error
  }
}

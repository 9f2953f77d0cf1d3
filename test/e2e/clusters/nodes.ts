/** The publisher and the nodes of a cluster, driven through the installed commands. */
import { execFileSync, type ChildProcess } from 'node:child_process'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { Problem } from '../../../lib/core/problems/problem.ts'
import type { NodeStatus } from '../../../lib/daemon/status/node-status.ts'
import { readStatus } from '../../support/daemon/running-node.ts'
import { waitFor } from '../../support/wait.ts'
import { CommandError, type Shell } from '../install/shell.ts'

export const stepTimeoutMs = 60 * MINUTE

export interface NodeOptions {
  readonly bootstrap: string
  /** Uses the plan `fast`. */
  readonly isQuick: boolean
}

export interface Machine {
  readonly name: string
  readonly home: string
  /** The value of `--listen`. */
  readonly listen?: string | undefined
  node?: ChildProcess
}

export class ClusterNodes {
  readonly #shell: Shell
  readonly #network: readonly string[]
  readonly #plan: readonly string[]

  constructor(shell: Shell, { bootstrap, isQuick }: NodeOptions) {
    this.#shell = shell
    this.#network = ['--bootstrap', bootstrap, '--host', '127.0.0.1']
    this.#plan = isQuick ? ['--plan', 'fast'] : []
  }

  /** Creates the network, and starts a node with its own variables on each machine. */
  async create<M extends Machine>(
    machines: readonly M[],
    envOf: (machine: M) => Record<string, string>
  ): Promise<void> {
    await this.#shell.withKey('init', '--name', 'demo', '--memory', '64MiB', ...this.#network)
    for (const machine of machines) {
      const lines = Object.entries(envOf(machine)).map(([key, value]) => `${key} = "${value}"\n`)
      await mkdir(machine.home)
      await writeFile(join(machine.home, 'ota-node.toml'), `[app.env]\n${lines.join('')}`)
      await this.start(machine)
    }
    await this.until('the nodes', machines, () => true)
  }

  async start(machine: Machine): Promise<void> {
    const { name, home, listen } = machine
    const local = ['--home', home, '--name', name, ...(listen ? ['--listen', listen] : [])]
    const args = ['run', '--invite', 'demo.invite', ...local, ...this.#network]
    machine.node = await this.#shell.start(name, 'ota-node', ...args)
  }

  /** Returns once a node has the files. */
  async release(folder: string): Promise<void> {
    await this.#shell.withKey('release', folder, '--seeds', '1', ...this.#plan)
  }

  /** `status` fails while there is a problem. */
  async problems(): Promise<readonly Problem[]> {
    const output = await this.#shell.run('ota-publish', 'status').then(
      (lines) => lines.map((line) => JSON.stringify(line)).join('\n'),
      (error: unknown) => (error instanceof CommandError ? error.message : '')
    )
    return (output.match(/^\{.*/gm) ?? []).flatMap(
      (line) => (JSON.parse(line) as { data?: { problems?: Problem[] } }).data?.problems ?? []
    )
  }

  async until<M extends Machine>(
    what: string,
    machines: readonly M[],
    holds: (status: NodeStatus, machine: M) => Promise<boolean> | boolean
  ): Promise<void> {
    const holdsFor = async (machine: M): Promise<boolean> => {
      const status = await readStatus(machine.home)
      return status !== null && (await holds(status, machine))
    }
    const poll = async () => (await Promise.all(machines.map(holdsFor))).every(Boolean)
    const options = { timeoutMs: stepTimeoutMs, everyMs: 2 * SECOND, signal: this.#shell.signal }
    await waitFor(what, poll, options)
  }
}

export function isSteady({ app, state }: NodeStatus): boolean {
  return app?.health === 'well' && (state === 'idle' || state === 'trial')
}

/** Kills the processes and their descendants. All are paused first, so that none can react. */
export function cutPower(children: readonly ChildProcess[]): void {
  const pids = new Set(children.map(({ pid }) => pid!))
  for (let paused = 0; paused < pids.size;) {
    for (const pid of pids) signal(pid, 'SIGSTOP')
    paused = pids.size
    const table = execFileSync('ps', ['-eo', 'pid,ppid'], { encoding: 'utf8' })
    for (const [, pid, parent] of table.matchAll(/(\d+) +(\d+)/g))
      if (pids.has(Number(parent))) pids.add(Number(pid))
  }
  for (const pid of pids) signal(pid, 'SIGKILL')
}

function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name)
  } catch (error) {
    // A probe may just have ended.
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}

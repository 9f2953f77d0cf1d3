import { execFile, type ChildProcess } from 'node:child_process'
import { mkdir, rm } from 'node:fs/promises'
import { promisify } from 'node:util'
import pLimit from 'p-limit'
import type { NodeStatus } from '../../../lib/daemon/status/node-status.ts'
import { stop } from '../../demo/processes.ts'
import { httpClientFor } from '../acceptance/clients.ts'
import { Load } from '../acceptance/load.ts'
import { lostWrites, Violation, type WriteRange } from './invariants.ts'
import { signalAll, type Machine } from './machine.ts'
import { readStatus } from '../../support/daemon/running-node.ts'

const port = 8080
const run = promisify(execFile)

export interface Backup {
  readonly archive: string
  /** How many writes had been acknowledged when it was made. */
  readonly writes: number
}

/** One node, its client, and what an operator can do to it. */
export class ChaosNode {
  readonly machine: Machine
  /** Runs the accidents of this node one at a time. */
  readonly exclusively = pLimit(1)
  readonly discarded: WriteRange[] = []
  home: string
  status: NodeStatus | null = null
  load: Load | null = null
  backup: Backup | null = null
  /** The lowest release number that the node may run. */
  floor = 0
  readonly #flags: readonly string[]
  #launcher: ChildProcess | null = null
  #homes = 0

  constructor(machine: Machine, flags: readonly string[]) {
    this.machine = machine
    this.#flags = flags
    this.home = machine.path('home0')
  }

  get name(): string {
    return this.machine.name
  }

  get writes(): number {
    return this.load?.acknowledged.length ?? 0
  }

  async command(...args: readonly string[]): Promise<void> {
    await this.machine.shell.run('ota-node', ...args, '--home', this.home)
  }

  async start(): Promise<void> {
    const args = ['run', '--home', this.home, ...this.#flags]
    this.#launcher = await this.machine.shell.start('node', 'ota-node', ...args)
  }

  async stop(): Promise<void> {
    const launcher = this.#release()
    await stop(launcher, 90_000)
    if (launcher.signalCode === 'SIGKILL')
      throw new Violation('remedy', `${this.name} ignored SIGTERM`)
  }

  /** Leaves the daemon and the app behind. */
  killLauncher(): void {
    signalAll([Number(this.#release().pid)], 'SIGKILL')
  }

  async killMachine(): Promise<void> {
    this.#release()
    await this.machine.kill()
  }

  async refresh(): Promise<void> {
    const [launcher, floor] = [this.#launcher, this.floor]
    const end = launcher?.exitCode ?? launcher?.signalCode ?? null
    if (end !== null) throw new Violation('uptime', `${this.name} exited with ${end}`)
    const status = launcher === null ? null : await readStatus(this.home)
    this.status = launcher === this.#launcher ? status : null
    const label = this.status?.running?.label
    if (label !== undefined && Number.parseInt(label) < floor)
      throw new Violation('downgrade', `${this.name} runs ${label}`)
  }

  /** The release is committed and healthy. */
  isSettledOn(label: string): boolean {
    const { status } = this
    return (
      status?.running?.label === label && status.state === 'idle' && status.app?.health === 'well'
    )
  }

  startWrites(): void {
    this.load = new Load(httpClientFor(this.machine.address), port, { writers: 1, pauseMs: 90 })
  }

  /** The label of the release that answers on the app's port. */
  async askVersion(): Promise<string> {
    return await httpClientFor(this.machine.address).write(port, 'version')
  }

  async verifyWrites(): Promise<void> {
    const acknowledged = [...(this.load?.acknowledged ?? [])]
    const stored = await httpClientFor(this.machine.address).read(port)
    const lost = lostWrites(acknowledged, stored, this.discarded)
    if (lost.length > 0)
      throw new Violation(
        'writes',
        `${this.name} lost ${lost.length}, from ${lost[0]} to ${lost.at(-1)}`
      )
  }

  /** Archives the home, or `paths` in it, as the backup guide describes. */
  async archive(name: string, paths: readonly string[] = ['.']): Promise<Backup> {
    const backup = { archive: this.machine.path(`${name}.tar`), writes: this.writes }
    const excluded = ['run', 'tmp', 'log'].map((folder) => `--exclude=./${folder}`)
    const args = ['-C', this.home, '-cf', backup.archive, ...excluded, ...paths]
    await this.machine.whileFrozen(() => run('tar', args))
    return backup
  }

  /** Replaces the home of the stopped node with a backup, at a new path. */
  async restore({ archive }: Backup): Promise<void> {
    await rm(this.home, { recursive: true, force: true })
    this.home = this.machine.path(`home${++this.#homes}`)
    await mkdir(this.home)
    await run('tar', ['-C', this.home, '-xpf', archive])
  }

  describe(): string {
    if (this.status === null) return `${this.name}: no daemon`
    const { running, state, app, peers, rollout, quarantine, alarms } = this.status
    const facts = [
      `${running?.label ?? 'nothing'} ${state} ${app?.health ?? 'no app'}`,
      `${peers} peers`,
      rollout === null
        ? 'no rollout'
        : `${rollout.label} ${rollout.phase} ${rollout.reasons.join()}`,
      ...quarantine.filter(({ why }) => why !== 'fleet').map(({ code }) => `quarantine ${code}`),
      ...alarms
    ]
    return `${this.name}: ${facts.join('; ')}`
  }

  /** From now on the launcher is expected to end. */
  #release(): ChildProcess {
    const launcher = this.#launcher
    if (launcher === null) throw new Error(`${this.name} is not running`)
    this.#launcher = null
    this.status = null
    return launcher
  }
}

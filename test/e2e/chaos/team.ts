/** The laptop and the CI jobs of a history, which use `ota-publish` as the guides describe. */
import type { ChildProcess } from 'node:child_process'
import { createHash } from 'node:crypto'
import { cpSync, writeFileSync } from 'node:fs'
import type { Action } from '../../support/histories/history.ts'
import type { Fleet } from './fleet.ts'
import { Violation } from './invariants.ts'
import { JsonLog } from './json-log.ts'
import type { Machine } from './machine.ts'
import { writeApp } from './publisher.ts'
import type { Build, Published, Rules } from './rules.ts'

interface Line {
  readonly tag: string
  readonly code?: string | null
  readonly exit?: number
  readonly message?: string
  readonly data: { release?: string; seq?: number; label?: string; result?: string | null } | null
}

/** A running `release`, `promote` or `rollback`. */
interface Command {
  readonly machine: Machine
  readonly child: ChildProcess
  readonly log: JsonLog<Line>
  readonly lines: Line[]
  release?: Published
}

const faults = { good: null, crash: 'exits', errors: 'errors' } as const
/** Errors must show before the second checkpoint however slow the machine is. */
const patientPlan = {
  policy: 1,
  plan: 'fast',
  gate: { checkpoints: ['2s', '45s', '46s', '1m', '90s'] }
}

export class Team {
  readonly laptop: Machine
  isLaptopOpen = false
  readonly #fleet: Fleet
  readonly #rules: Rules
  readonly #addMachine: (name: string) => Promise<Machine>
  readonly #builds = new Map<string, Build & { readonly startMs: number }>()
  readonly #commands = new Set<Command>()
  #count = 0

  constructor(fleet: Fleet, rules: Rules, addMachine: (name: string) => Promise<Machine>) {
    this.laptop = fleet.publisher.machine
    this.#fleet = fleet
    this.#rules = rules
    this.#addMachine = addMachine
  }

  get isWaiting(): boolean {
    return this.#commands.size > 0
  }

  async found(): Promise<void> {
    await this.#fleet.publisher.init()
    const build = this.#newBuild('good', 0)
    await this.#run(this.laptop, ['release', ...this.#write(this.laptop, build), '--alone'])
    await this.openLaptop()
  }

  /** An open laptop runs `seed`. */
  async openLaptop(): Promise<void> {
    if (this.isLaptopOpen) return
    this.isLaptopOpen = true
    await this.laptop.shell.start('seed', 'ota-publish', 'seed', ...this.#fleet.publisher.network)
  }

  async closeLaptop(): Promise<void> {
    this.isLaptopOpen = false
    for (const command of this.#commands)
      if (command.machine === this.laptop) this.#commands.delete(command)
    await this.laptop.kill()
  }

  async release({ quality, via, startMs }: Extract<Action, { tag: 'release' }>): Promise<void> {
    const machine = via === 'ci' ? await this.#startJob() : this.laptop
    if (via !== 'ci') await this.openLaptop()
    const files = this.#write(machine, this.#newBuild(quality, startMs))
    const ends = via === 'supersede' ? ['--supersedes', this.#rules.releases.at(-1)!.id] : []
    if (via !== 'promote') return await this.#publish(machine, ['release', ...files, ...ends])
    await machine.shell.withKey('release', ...files, '--channel', 'beta', '--alone')
    await this.#publish(machine, ['promote', 'beta', ...files.slice(1)])
  }

  async rollBack(): Promise<void> {
    await this.openLaptop()
    const { releases } = this.#rules
    const before = [...releases]
    await this.#publish(this.laptop, ['rollback'])
    if (releases.length === before.length) return
    const { build } = releases.at(-1)!
    if (build.quality !== 'good' || !before.some((r) => r.build === build && r.hasServed))
      throw new Violation(
        'remedy',
        `rollback returns to ${build.label}, which was never in service`
      )
  }

  /** Like the simulation, leaves the first release alone: it has nothing to return to. */
  async abort(): Promise<void> {
    const release = this.#rules.releases.at(-1)!
    if (release.seq === 1 || release.isAborted) return this.#fleet.log('  nothing to abort')
    await this.openLaptop()
    release.isAborted = true
    await this.#fleet.publisher.abort(release.id, '--alone')
  }

  async revoke(slots: readonly string[]): Promise<void> {
    if (slots.length === 0) return
    await this.openLaptop()
    const targets = slots.map((slot) => `${this.#fleet.publisher.invite}:${slot}`)
    await this.laptop.shell.withKey('revoke', ...targets, '--alone')
  }

  /** Repeats the last release from the laptop, which seeds its files and reports its result. */
  async repeatLast(): Promise<void> {
    const last = this.#rules.releases.at(-1)!
    await this.openLaptop()
    const files = this.#write(this.laptop, last.build)
    const command = await this.#run(this.laptop, ['release', ...files, '--wait'])
    if (command.release !== last)
      throw new Violation(
        'remedy',
        `repeating ${last.seq}: ${JSON.stringify(command.lines.at(-1))}`
      )
  }

  /** Registers the releases that commands have published. */
  readOutput(): void {
    for (const command of this.#commands) {
      for (const line of command.log.read()) {
        command.lines.push(line)
        if (line.tag === 'release') command.release = this.#register(line.data!)
      }
    }
  }

  checkResults(): void {
    for (const command of this.#commands) {
      const { child, lines, release, machine } = command
      const final = lines.find(({ tag }) => tag === 'final')
      if (child.signalCode !== null) throw new Violation('remedy', `${machine.name} crashed`)
      if (child.exitCode === null || final === undefined) continue
      this.#commands.delete(command)
      if (release === undefined || !child.spawnargs.includes('--wait')) continue
      const result = final.data?.result ?? final.message
      this.#fleet.log(`  --wait on ${machine.name}: ${release.seq} ${result}`)
      this.#rules.onResult(release, result, child.exitCode)
    }
  }

  /** Without a peer, the laptop publishes offline, and a job publishes nothing. */
  async #publish(machine: Machine, args: readonly string[]): Promise<void> {
    let { release, lines } = await this.#run(machine, [...args, '--wait'])
    if (lines.at(-1)?.code === 'NO_PEERS' && machine === this.laptop)
      ({ release, lines } = await this.#run(machine, [...args, '--alone']))
    if (release !== undefined) return
    const { code, message } = lines.at(-1)!
    this.#fleet.log(`  nothing is published: ${message}`)
    if (code !== 'NO_PEERS' && code !== 'NOTHING_TO_DO')
      throw new Violation('remedy', `${args.join(' ')}: ${code}: ${message}`)
  }

  /** Returns once the command has published a release or has ended. */
  async #run(machine: Machine, args: readonly string[]): Promise<Command> {
    const name = `command${++this.#count}`
    const script = 'exec ota-publish "$@" --json --yes --passphrase-fd 3 3<passphrase'
    const { network } = this.#fleet.publisher
    const child = await machine.shell.start(name, 'sh', '-c', script, 'sh', ...args, ...network)
    const log = new JsonLog<Line>(machine.path(`${name}.log`))
    const command: Command = { machine, child, log, lines: [] }
    this.#commands.add(command)
    await this.#fleet.until(
      'remedy',
      `${args[0]} to publish`,
      () => command.release !== undefined || !this.#commands.has(command)
    )
    return command
  }

  #register(data: NonNullable<Line['data']>): Published {
    const [id, seq] = [String(data.release), Number(data.seq)]
    const known = this.#rules.find(id)
    if (known !== undefined) return known
    const build = this.#builds.get(String(data.label))!
    const state = { isAborted: false, isHalted: false, hasServed: false, lost: new Set<string>() }
    this.#fleet.log(`  published ${seq}: ${id.slice(0, 8)} ${build.label} (${build.quality})`)
    this.#rules.releases.push({ id, seq, build, ...state })
    return this.#rules.releases.at(-1)!
  }

  /** A job has the key and an empty home. */
  async #startJob(): Promise<Machine> {
    const { joinString, network } = this.#fleet.publisher
    const job = await this.#addMachine(`job${++this.#count}`)
    cpSync(this.laptop.path('.config'), job.path('.config'), { recursive: true })
    await job.shell.run('ota-publish', 'join', joinString, ...network)
    return job
  }

  #newBuild(quality: Build['quality'], startMs: number): Build {
    const build = { label: `${this.#builds.size + 1}.0.0`, quality, startMs }
    this.#builds.set(build.label, build)
    return build
  }

  /** Returns the folder, followed by the flags of its plan. */
  #write(machine: Machine, { label }: Build): readonly string[] {
    const { quality, startMs } = this.#builds.get(label)!
    const folder = machine.path(`app-${label}`)
    writeApp(folder, { label, schema: 1, proxy: 'bytes', fault: faults[quality], startMs })
    // A file that grows a little with each build makes nodes use patches.
    const outputLength = 200_000 + 1_000 * Number.parseInt(label)
    writeFileSync(`${folder}/data.bin`, createHash('shake256', { outputLength }).digest())
    writeFileSync(machine.path('plan.json'), JSON.stringify(patientPlan))
    return [folder, '--plan', quality === 'errors' ? 'plan.json' : 'fast']
  }
}

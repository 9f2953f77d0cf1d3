import { execFileSync } from 'node:child_process'
import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { EXIT } from '../../../lib/core/base/error-codes.ts'
import { repoRoot } from '../../support/paths.ts'
import { CommandError } from '../install/shell.ts'
import type { Machine } from './machine.ts'
import type { Release } from './schedule.ts'

/** The default locations of the keys and the home. */
const folders = ['.config', '.local']

/** A sole signer. */
export class Publisher {
  readonly machine: Machine
  readonly invite: string
  /** The flags that find the fleet. */
  readonly network: readonly string[]
  joinString = ''
  readonly #isQuick: boolean
  #requests = 0
  #wasKilled = false

  constructor(machine: Machine, network: readonly string[], isQuick: boolean) {
    this.#isQuick = isQuick
    this.machine = machine
    this.invite = machine.path('fleet.invite')
    this.network = network
  }

  async init(): Promise<void> {
    const { shell } = this.machine
    const options = ['--name', 'fleet', '--solo', '--slots', '100', '--memory', '64MiB']
    await shell.withKey('init', ...options, ...this.network)
    this.joinString = String((await shell.run('ota-publish', 'join')).at(-1)?.data['join'])
  }

  /** Publishes without going online, and returns the path of a bundle. */
  async releaseOffline(release: Release): Promise<string> {
    await this.machine.shell.withKey(...this.#build(release), '--alone')
    await this.machine.shell.run('ota-publish', 'export', '-o', 'first.bundle')
    return this.machine.path('first.bundle')
  }

  /** Publishes and seeds until the rollout ends. Repeats the command after `kill`. */
  async release(release: Release): Promise<'completed' | 'stopped'> {
    for (;;) {
      this.#wasKilled = false
      try {
        await this.machine.shell.withKey(...this.#build(release), '--wait')
        return 'completed'
      } catch (error) {
        if (error instanceof CommandError && error.exitCode === EXIT.HALTED) return 'stopped'
        if (!this.#wasKilled) throw error
      }
    }
  }

  async kill(): Promise<void> {
    this.#wasKilled = true
    await this.machine.kill()
  }

  async abort(name: string, ...flags: readonly string[]): Promise<void> {
    await this.#signAndCommit(['abort', name, '--reason', 'chaos test'], flags)
  }

  async renewTrust(): Promise<void> {
    const draft = ['trust', 'propose', '--expires', '365d']
    try {
      await this.#signAndCommit(draft)
    } catch (error) {
      // A restored home learns at the commit that the number is taken.
      if (!(error instanceof CommandError) || !error.message.includes('EQUIVOCATION')) throw error
      await this.#signAndCommit(draft)
    }
  }

  backUp(): void {
    this.#tar('-cf', 'backup.tar', ...folders)
  }

  restoreBackup(): void {
    for (const folder of folders) rmSync(this.machine.path(folder), { recursive: true })
    this.#tar('-xpf', 'backup.tar')
  }

  /** Keeps only the keys, and joins again. */
  async loseHome(): Promise<void> {
    rmSync(this.machine.path('.local'), { recursive: true })
    await this.machine.shell.run('ota-publish', 'join', this.joinString, ...this.network)
  }

  async #signAndCommit(draft: readonly string[], flags: readonly string[] = []): Promise<void> {
    const { shell } = this.machine
    const name = `request${++this.#requests}`
    await shell.run('ota-publish', ...draft, '-o', `${name}.req`)
    await shell.withKey('sign', `${name}.req`, '-o', `${name}.sig`)
    await shell.run(
      'ota-publish',
      'commit',
      `${name}.req`,
      `${name}.sig`,
      '--yes',
      ...flags,
      ...this.network
    )
  }

  #tar(...args: readonly string[]): void {
    execFileSync('tar', args, { cwd: this.machine.shell.folder })
  }

  /** Overwrites the previous build, and returns the command that releases the new one. */
  #build(release: Release): readonly string[] {
    const { machine } = this
    writeApp(machine.path('app'), release)
    writeFileSync(machine.path('plan.json'), JSON.stringify(planOf(release, this.#isQuick)))
    return ['release', 'app', '--plan', 'plan.json', ...this.network]
  }
}

type App = Omit<Release, 'number'> & { readonly startMs?: number }

export function writeApp(folder: string, app: App): void {
  cpSync(join(repoRoot, 'fixtures/apps/ledger'), folder, { recursive: true })
  writeFileSync(join(folder, 'release.json'), JSON.stringify(app))
  writeFileSync(join(folder, 'ota.json'), JSON.stringify(otaJsonOf(app)))
}

function otaJsonOf({ label, schema, proxy, fault }: App): object {
  const earlier = Array.from({ length: schema - 1 }, (_, index) => index + 1)
  const kinds = { items: { is: 'durable', count: 'same' } }
  const migrate = {
    run: ['node', 'hook.cjs', 'migrate'],
    down: ['node', 'hook.cjs', 'down'],
    timeout: 30
  }
  // These faults must fall within the trial however slow the machine is.
  const keepsDefaultTrial = fault === 'crashes' || fault === 'unhealthy'
  return {
    ota: 1,
    name: 'ledger',
    version: label,
    start: ['node', 'server.cjs'],
    startTimeout: 30,
    listen: [{ name: 'http', default: '0.0.0.0:8080' }],
    health: { probe: { http: 'http:/health' }, interval: 1, badFor: 5 },
    handover: { proxy, drainMax: 2, ...(!keepsDefaultTrial && { warm: 1, observe: 2 }) },
    shadow: { window: 1 },
    state: { class: 'snapshot', schema, from: earlier, downTo: earlier, kinds },
    check: { run: ['node', 'hook.cjs', 'check'] },
    ...(schema > 1 && { migrate })
  }
}

/** The default plan with shorter timers. A fault must show before the second checkpoint. */
function planOf({ fault }: Release, isQuick: boolean): object {
  const middle = fault === null || fault === 'aborted' ? ['5s', '6s'] : ['45s', '46s']
  const gate = { checkpoints: ['2s', ...middle, '1m', '90s'], settle: '1s' }
  const deadlines = { migrate: '30s', start: '30s', shadow: '10s' }
  const off = isQuick &&
    fault !== 'errors' && { shadow: { policy: 'off' }, analysis: { policy: 'off' } }
  return { policy: 1, plan: 'small', prefetch: '1s', undoSpread: '1s', gate, deadlines, ...off }
}

/** An app whose fate depends on its variables. */
import { noop } from '../../../lib/core/base/noop.ts'
import { SECOND } from '../../../lib/core/base/units.ts'
import type { Command } from '../../../lib/core/cutover/commands.ts'
import { App, type AppWorld } from './app.ts'
import type { Host } from './network.ts'
import { VariablesWiring, type Env } from './variables-wiring.ts'

/** A value starts with its flaw. `local-N` fails to start only on the server with that number. */
export function hasFlaw(env: Env, flaw: string): boolean {
  return Object.values(env).some((value) => value.startsWith(`${flaw} `))
}

const lateExitMs = 20 * SECOND

export class VariablesApp extends App {
  readonly variables: VariablesWiring
  onStart: (env: Env) => void = noop
  readonly #host: Host
  #starting: Env = {}

  constructor(host: Host, world: AppWorld) {
    super(host, world)
    this.#host = host
    this.variables = new VariablesWiring(this, host)
    this.variables.onStart = (env, slot, clock) => {
      this.onStart((this.#starting = env))
      if (!hasFlaw(env, 'late')) return
      clock.after(lateExitMs, () => this.variables.envs.get(slot) === env && this.crash(slot))
    }
  }

  /** That of the process that serves. */
  get env(): Env | null {
    return this.variables.env
  }

  override async append(...args: Parameters<App['append']>): Promise<void> {
    await super.append(...args)
    this.variables.onStep(args[0], args[1])
  }

  override async note(key: string, text: string): Promise<void> {
    this.notes.set(key, text)
  }

  override perform(command: Command): boolean {
    return this.variables.perform(command, () => super.perform(command))
  }

  override cannotStart(build: Parameters<App['cannotStart']>[0]): boolean {
    const flaws = ['crash', `local-${this.#host.id}`]
    return super.cannotStart(build) || flaws.some((flaw) => hasFlaw(this.#starting, flaw))
  }

  protected override failsRequests(): boolean {
    return hasFlaw(this.env ?? {}, 'errors')
  }

  crash(slot = this.routed): void {
    if (slot === null || this.slots[slot]?.status !== 'healthy') return
    this.count()
    this.slots[slot] = null
    this.tell({ tag: 'exited', slot, restarting: false })
  }
}

/** One node that installs a one-way release. From then on the old version exits at each start. */
import { SECOND } from '../../../../lib/core/base/units.ts'
import type { GroupVerdict } from '../../../../lib/core/cutover/state.ts'
import { installed, releaseA, releaseB, upgrade } from './simulated-host.ts'

type Behaviour = 'healthy' | 'exited' | 'start-timeout' | 'silent'

export class Conversion {
  readonly sim = installed(releaseA, { plan: { handover: 'exclusive' } })
  readonly #verdict: GroupVerdict | null
  #old: Behaviour = 'exited'
  #new: Behaviour = 'healthy'
  #output: { loggedConnectionError?: true } = {}

  /** `verdict` is that of the node's cluster, if it has one. */
  constructor(verdict: GroupVerdict | null = null) {
    this.#verdict = verdict
    this.sim.rules = { ...this.sim.rules, start: { [releaseA]: 'silent', [releaseB]: 'silent' } }
    this.sim.done.length = 0
    this.install()
  }

  /** The installed version, and each failure that the node has reported. */
  get outcome(): string {
    const failures = this.sim.done.flatMap((one) =>
      one.tag === 'report' && one.result === 'failed'
        ? [one.isConfirmed ? 'confirmed' : one.why]
        : []
    )
    return [this.sim.pointer?.release === releaseA ? 'old' : 'new', ...failures].join(' ')
  }

  get starts(): number {
    return this.sim.done.filter((one) => one.tag === 'start' && one.release === releaseB).length
  }

  install(): this {
    upgrade(this.sim, releaseB)
    return this
  }

  crashes(output: { loggedConnectionError?: true } = {}): this {
    this.#output = output
    return this.#set('exited')
  }

  timesOut(): this {
    return this.#set('start-timeout')
  }

  hangs(): this {
    return this.#set('silent')
  }

  recovers(): this {
    return this.#set('healthy')
  }

  restoreData(): this {
    this.#old = 'healthy'
    return this
  }

  restart(isAlive: boolean): this {
    this.sim.restart(isAlive)
    return this
  }

  run(ms: number): this {
    for (let left = ms; left > 0; left -= SECOND) {
      this.#tellFacts()
      this.#runProcess()
      this.sim.advance(SECOND)
    }
    return this
  }

  #set(behaviour: Behaviour): this {
    this.#new = behaviour
    return this
  }

  /** What the daemon derives from the releases and from the other members. */
  #tellFacts(): void {
    const { sim } = this
    const { conversion, noRollbackTo, group } = sim.state
    const barred = sim.pointer?.release === releaseB ? [releaseA] : []
    if (conversion === null) sim.dispatch({ tag: 'conversion', release: releaseB })
    if (barred.length !== noRollbackTo.length) sim.dispatch({ tag: 'floor', noRollbackTo: barred })
    const verdict = this.#verdict
    if (verdict === null || group?.verdict === verdict) return
    const facts = { outageFixes: [], sharesOutage: false, needsFix: false }
    sim.dispatch({ tag: 'group', group: { verdict, ...facts } })
    sim.dispatch({ tag: 'roll-back-trial' })
  }

  #runProcess(): void {
    const { sim } = this
    for (const slot of ['a', 'b'] as const) {
      const { release, status } = sim.state.slots[slot] ?? {}
      if (status !== 'starting' && status !== 'healthy') continue
      const tag = release === releaseB ? this.#new : this.#old
      if (tag === 'exited') {
        sim.kill(slot)
        sim.dispatch({ tag, slot, restarting: false, ...(release === releaseB && this.#output) })
      } else if (tag !== 'silent' && status === 'starting') sim.dispatch({ tag, slot })
    }
  }
}

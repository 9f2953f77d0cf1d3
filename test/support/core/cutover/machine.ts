import type { Clock } from '../../../../lib/core/base/ports.ts'
import { SECOND } from '../../../../lib/core/base/units.ts'
import { oldVersionCheckOf } from '../../../../lib/core/cutover/failure-state.ts'
import { isQuarantined } from '../../../../lib/core/cutover/quarantine.ts'
import { versionHealth } from '../../../../lib/core/cutover/version-health.ts'
import { RunKeeper } from './run-keeper.ts'
import { releaseB, upgrade, type SimulatedHost } from './simulated-host.ts'

const stepMs = 20 * SECOND

/** A simulated host that keeps a run record, and whose machine can be stopped and booted. */
export class Machine {
  readonly sim: SimulatedHost
  /** The names of the rows of the table of blame that have been carried out. */
  readonly rows: string[] = []
  /** For how long the new release has served since it was last installed. */
  servedMs = 0
  readonly #keeper = new RunKeeper()
  #timer: { readonly atMs: number; readonly action: () => void } | null = null

  constructor(sim: SimulatedHost) {
    this.sim = sim
    sim.onStep = (_, { state, decisions }) => {
      this.#keeper.follow(state)
      this.rows.push(...decisions.map(({ row }) => row.name))
      if (state.pointer?.release !== releaseB) this.servedMs = 0
    }
    this.#keeper.open(this.#clock(), true)
    this.#keeper.follow(sim.state)
  }

  /** Lets time pass. With `retries`, the new release is tried whenever the node permits that. */
  run(ms: number, { retries = false } = {}): this {
    const { sim } = this
    for (const endMs = sim.nowMs + ms; sim.nowMs < endMs;) {
      if (retries && this.mayUpgrade) upgrade(sim, releaseB)
      const timeMs = Math.min(endMs, sim.nowMs + stepMs, this.#timer?.atMs ?? Infinity) - sim.nowMs
      if (sim.serving === releaseB && versionHealth(sim.state).isServing) this.servedMs += timeMs
      sim.advance(timeMs)
      if (this.#timer !== null && this.#timer.atMs <= sim.nowMs) this.#timer.action()
    }
    return this
  }

  get mayUpgrade(): boolean {
    const { state } = this.sim
    const isFree = state.op === null || state.op.state === 'waiting'
    if (!isFree || state.pointer?.release === releaseB) return false
    return oldVersionCheckOf(state) === null && !isQuarantined(state, releaseB)
  }

  /** Stops the machine and boots it again. `beforeDecision` runs before the node's first decision. */
  reboot({ isOrderly = false, offMs = 0, beforeDecision = (): void => undefined } = {}): this {
    this.#restart(false, isOrderly, offMs)
    beforeDecision()
    if (this.sim.state.isMachineTestDue) this.sim.dispatch({ tag: 'machine-test' })
    this.sim.advance(0)
    return this
  }

  /** Only the daemon crashes. */
  restartDaemon(): this {
    this.#restart(true, false, 0)
    return this
  }

  /** The machine goes down `times` times, each after `upMs`. */
  crash(times: number, upMs: number): this {
    for (let left = times; left > 0; left--) this.run(upMs).reboot()
    return this
  }

  #restart(alive: boolean, isOrderly: boolean, offMs: number): void {
    this.#keeper.stop(isOrderly)
    this.sim.nowMs += offMs
    this.sim.restart(alive, this.#keeper.open(this.#clock(), alive))
  }

  /** A recorder has one timer at a time. */
  #clock(): Clock {
    const nowMs = (): number => this.sim.nowMs
    const after = (ms: number, action: () => void) => {
      this.#timer = { atMs: nowMs() + ms, action }
      return () => void (this.#timer = null)
    }
    return { wallMs: nowMs, steadyMs: nowMs, after }
  }
}

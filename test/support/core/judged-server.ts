/** The judge and the cutover together, with a modelled worker that is observed once a second. */
import { SECOND } from '../../../lib/core/base/units.ts'
import { emptyCrashRecord } from '../../../lib/core/processes/crash-record.ts'
import { ProcessJudge, type InstanceFacts } from '../../../lib/core/processes/process-judge.ts'
import { releaseB, upgrade, type SimulatedHost } from './cutover/simulated-host.ts'

export type Worker = (second: number) => Partial<InstanceFacts>

const calm = {
  name: 'worker',
  instance: 1,
  isUp: true,
  newCrashes: 0,
  exit: '',
  isUncaughtError: false,
  isFailing: false,
  hasPredecessor: false,
  probe: 'passed'
} as const

export class Server {
  judge = new ProcessJudge(emptyCrashRecord)
  readonly sim: SimulatedHost
  #nowMs = 0

  constructor(sim: SimulatedHost) {
    this.sim = sim
  }

  /** The reason for a rollback, or else the state of the upgrade. */
  get result(): string {
    const { quarantine, op, failedAttempt } = this.sim.state
    return quarantine[0]?.code ?? failedAttempt?.reason ?? op?.state ?? 'committed'
  }

  /** Ends early at a rollback. */
  run(seconds: number, worker: Worker): this {
    const { sim, judge } = this
    const { live, lastOp: id } = sim.state
    const release = sim.state.pointer!.release
    for (let second = 1; second <= seconds && sim.state.live === live; second++) {
      judge.follow(sim.state, (this.#nowMs += SECOND))
      const observed = { ...calm, id, ...worker(second) }
      judge.observe([observed], this.#nowMs)
      const { finding, facts } = judge.judge(sim.state)
      if (finding?.status !== sim.state.slots[live]?.finding?.status || observed.newCrashes > 0)
        sim.dispatch({ tag: 'process-finding', live, release, finding, facts })
      sim.advance(SECOND)
    }
    return this
  }

  changeSettings(): this {
    const plan = {
      handover: 'overlap',
      warmMs: 2 * SECOND,
      level: 0,
      split: false,
      maxPauseMs: null
    } as const
    this.sim.dispatch({ tag: 'apply-settings', plan, mustStopFirst: false })
    return this
  }

  upgrade(): this {
    upgrade(this.sim, releaseB)
    return this
  }
}

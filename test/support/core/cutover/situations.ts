/** Brings a simulated host into the situations that the table of blame decides. */
import { MINUTE } from '../../../../lib/core/base/units.ts'
import type { GroupFacts, HandoverPlan } from '../../../../lib/core/cutover/state.ts'
import { installed, releaseA, releaseB, upgrade, type SimulatedHost } from './simulated-host.ts'

export const exclusive = { handover: 'exclusive' } as const
export const oneWay = { ...exclusive, transition: true, back: 'none' } as const

export function upgraded(minutes: number, plan: Partial<HandoverPlan> = exclusive): SimulatedHost {
  const sim = installed(releaseA, { plan })
  upgrade(sim, releaseB)
  sim.advance(minutes * MINUTE)
  return sim
}

export function completed(minutes = 12): SimulatedHost {
  const sim = upgraded(minutes)
  sim.dispatch({ tag: 'completed', release: releaseB })
  return sim
}

export function member(facts: Partial<GroupFacts>): SimulatedHost {
  const sim = upgraded(12)
  sim.dispatch({
    tag: 'group',
    group: { verdict: 'open', outageFixes: [], sharesOutage: false, needsFix: false, ...facts }
  })
  return sim
}

/** From now on these releases exit at every start, and the others work. */
export function breakStarts(sim: SimulatedHost, ...releases: readonly string[]): SimulatedHost {
  sim.rules = { ...sim.rules, start: Object.fromEntries(releases.map((name) => [name, 'exit'])) }
  return sim
}

export function after(ms: number, sim: SimulatedHost): SimulatedHost {
  sim.advance(ms)
  return sim
}

export function crash(sim: SimulatedHost, ...releases: readonly string[]): SimulatedHost {
  breakStarts(sim, ...releases).exit(sim.state.live)
  return after(2 * MINUTE, sim)
}

export function failProbe(sim: SimulatedHost, cause: object = {}): SimulatedHost {
  breakStarts(sim, releaseB).dispatch({ tag: 'unhealthy', slot: sim.state.live, ...cause })
  return after(5 * MINUTE, sim)
}

export const repaired = (sim: SimulatedHost): SimulatedHost => after(15 * MINUTE, breakStarts(sim))

export function retried(sim: SimulatedHost): SimulatedHost {
  upgrade(sim, releaseB)
  return after(2 * MINUTE, sim)
}

export function rebooted(sim: SimulatedHost): SimulatedHost {
  sim.restart(false)
  return sim
}

/** The installed version, and the party blamed for each failure that was reported. */
export function outcome({ pointer, done }: SimulatedHost): string {
  const blamed = done.flatMap((one) =>
    one.tag === 'report' && one.result === 'failed' ? [one.why] : []
  )
  return [pointer?.release === releaseA ? 'old' : 'new', ...blamed].join(' ')
}

/** Upgrade scenarios for the simulated host, with their expected outcomes. */
import { isQuarantined } from '../../../../lib/core/cutover/quarantine.ts'
import {
  releaseA,
  releaseB,
  type SimulatedHost,
  type HostBehavior,
  upgrade
} from './simulated-host.ts'

/** The actions of a scenario, repeated after each kill until it finishes. */
type Script = 'good' | 'fleet-rollback' | 'crash' | 'bad' | 'loss' | 'shadow' | 'again'

/** One course of an upgrade and the outcome it must reach regardless of kills. */
export interface UpgradeScenario {
  readonly name: string
  readonly rules: HostBehavior
  readonly plot: Script
  /** The release expected to be serving at the end. */
  readonly end: string
  /** Another acceptable release after a kill. */
  readonly or?: string
  /** State of the operation left at the end, if any. */
  readonly left?: 'stuck' | 'waiting'
}

const withShadow = { shadow: 'prefer', egress: 'prefer' } as const
const exclusive = { handover: 'exclusive' } as const
const level2 = { level: 2 } as const
const paramsOnly = { ...level2, restarts: false } as const
const migrating = { ...exclusive, transition: true, back: 'snapshot' } as const
const oneWay = { ...exclusive, transition: true, back: 'none' } as const
const exits = { start: { [releaseB]: 'exit' } } as const

/** Covers each handover mode and level: success, failure before the flip, and rollback. */
export const upgradeScenarios: readonly UpgradeScenario[] = [
  { name: 'overlap', rules: {}, plot: 'good', end: releaseB },
  { name: 'exclusive', rules: { plan: exclusive }, plot: 'good', end: releaseB },
  { name: 'overlap, level 2', rules: { plan: level2 }, plot: 'good', end: releaseB },
  {
    name: 'exclusive, level 2',
    rules: { plan: { ...exclusive, ...level2 } },
    plot: 'good',
    end: releaseB
  },
  { name: 'sockets', rules: { plan: { level: 1 } }, plot: 'good', end: releaseB },
  {
    name: 'sockets split',
    rules: { plan: { level: 1, split: true } },
    plot: 'good',
    end: releaseB
  },
  { name: 'memory for one', rules: { mustStopFirst: true }, plot: 'good', end: releaseB },
  {
    name: 'memory for one, level 2',
    rules: { mustStopFirst: true, plan: { ...exclusive, ...level2 } },
    plot: 'good',
    end: releaseB
  },
  {
    name: 'memory for one, crash on trial',
    rules: { mustStopFirst: true, plan: level2 },
    plot: 'crash',
    end: releaseA
  },
  { name: 'rehearsed', rules: { plan: withShadow }, plot: 'good', end: releaseB },
  { name: 'state', rules: { plan: { ...migrating, ...withShadow } }, plot: 'good', end: releaseB },
  {
    name: 'state, level 2',
    rules: { plan: { ...migrating, ...level2 } },
    plot: 'good',
    end: releaseB
  },
  {
    name: 'shadow only',
    rules: { plan: withShadow },
    plot: 'shadow',
    end: releaseA,
    left: 'waiting'
  },
  { name: 'exits at once', rules: exits, plot: 'bad', end: releaseA },
  {
    name: 'exits at once, exclusive',
    rules: { ...exits, plan: exclusive },
    plot: 'bad',
    end: releaseA
  },
  {
    name: 'exits at once, exclusive, level 2',
    rules: { ...exits, plan: { ...exclusive, ...level2 } },
    plot: 'bad',
    end: releaseA
  },
  {
    name: 'fails its shadow',
    rules: { plan: withShadow, shadow: 'phone-home' },
    plot: 'bad',
    end: releaseA
  },
  {
    name: 'fails to migrate',
    rules: { plan: migrating, migrate: 'kind-lost' },
    plot: 'bad',
    end: releaseA
  },
  {
    name: 'fails to migrate, level 2',
    rules: { plan: { ...migrating, ...level2 }, migrate: 'migrate' },
    plot: 'bad',
    end: releaseA
  },
  {
    name: 'the old one keeps its lock',
    rules: { plan: { ...exclusive, ...level2 }, release: 'release-timeout' },
    plot: 'bad',
    end: releaseA
  },
  {
    name: 'never primary',
    rules: { plan: level2, takeover: 'takeover-timeout' },
    plot: 'bad',
    end: releaseA,
    // A process started after the flip is active without a takeover message.
    or: releaseB
  },
  {
    name: 'never primary, exclusive',
    rules: { plan: { ...exclusive, ...level2 }, takeover: 'takeover-timeout' },
    plot: 'bad',
    end: releaseA,
    // A process started after the flip is active without a takeover message.
    or: releaseB
  },
  { name: 'crash on trial', rules: {}, plot: 'crash', end: releaseA },
  { name: 'crash on trial, exclusive', rules: { plan: exclusive }, plot: 'crash', end: releaseA },
  { name: 'crash on trial, level 2', rules: { plan: level2 }, plot: 'crash', end: releaseA },
  {
    name: 'crash on trial, exclusive, level 2',
    rules: { plan: { ...exclusive, ...level2 } },
    plot: 'crash',
    end: releaseA
  },
  {
    name: 'crash, old version fails to resume',
    rules: { plan: { ...exclusive, ...level2 }, resume: 'takeover-timeout' },
    plot: 'crash',
    end: releaseA
  },
  { name: 'crash on new state', rules: { plan: migrating }, plot: 'crash', end: releaseA },
  {
    name: 'crash on new state, level 2',
    rules: { plan: { ...migrating, ...level2 } },
    plot: 'crash',
    end: releaseA
  },
  {
    name: 'crash where loss is declared',
    rules: { plan: migrating, down: 'same' },
    plot: 'crash',
    end: releaseA
  },
  {
    name: 'crash, down migration fails',
    rules: { plan: migrating, down: 'migrate' },
    plot: 'crash',
    end: releaseB,
    left: 'stuck'
  },
  {
    name: 'crash after an irreversible migration',
    rules: { plan: oneWay },
    plot: 'crash',
    end: releaseB,
    left: 'stuck'
  },
  {
    name: 'crash after an irreversible migration, level 2',
    rules: { plan: { ...oneWay, ...level2 } },
    plot: 'crash',
    end: releaseB,
    left: 'stuck'
  },
  { name: 'told', rules: { plan: paramsOnly }, plot: 'good', end: releaseB },
  {
    name: 'params, exclusive',
    rules: { plan: { ...paramsOnly, ...exclusive } },
    plot: 'good',
    end: releaseB
  },
  {
    name: 'params refused',
    rules: { plan: paramsOnly, paramsReply: { [releaseB]: 'refused' } },
    plot: 'bad',
    end: releaseA,
    // After a crash the app starts with the new parameters and cannot refuse them.
    or: releaseB
  },
  {
    name: 'old params refused on rollback',
    rules: { plan: { ...paramsOnly, ...exclusive }, paramsReply: { [releaseA]: 'refused' } },
    plot: 'fleet-rollback',
    end: releaseA
  },
  { name: 'params crash the app', rules: { plan: paramsOnly }, plot: 'crash', end: releaseA },
  {
    name: 'params rolled back',
    rules: { plan: paramsOnly },
    plot: 'fleet-rollback',
    end: releaseA
  },
  { name: 'fleet rollback', rules: {}, plot: 'fleet-rollback', end: releaseA },
  {
    name: 'fleet rollback, exclusive',
    rules: { plan: exclusive },
    plot: 'fleet-rollback',
    end: releaseA
  },
  {
    name: 'fleet rollback, exclusive, level 2',
    rules: { plan: { ...exclusive, ...level2 } },
    plot: 'fleet-rollback',
    end: releaseA
  },
  {
    name: 'fleet rollback of new state',
    rules: { plan: migrating },
    plot: 'fleet-rollback',
    end: releaseA
  },
  { name: 'again', rules: {}, plot: 'again', end: releaseA },
  { name: 'again, exclusive', rules: { plan: exclusive }, plot: 'again', end: releaseA },
  { name: 'again, level 2', rules: { plan: level2 }, plot: 'again', end: releaseA },
  {
    name: 'again, exclusive, level 2',
    rules: { plan: { ...exclusive, ...level2 } },
    plot: 'again',
    end: releaseA
  },
  { name: 'again, rehearsed', rules: { plan: withShadow }, plot: 'again', end: releaseA },
  { name: 'again, memory for one', rules: { mustStopFirst: true }, plot: 'again', end: releaseA },
  {
    name: 'again, and never primary',
    rules: { plan: level2, takeover: 'takeover-timeout' },
    plot: 'again',
    end: releaseA
  },
  { name: 'rollback that accepts a loss', rules: { plan: oneWay }, plot: 'loss', end: releaseA }
]

/** Thrown when a scenario runs out of steps. */
export class Unfinished extends Error {}

/** Continues a scenario from the host's current state. */
export function playScenario(sim: SimulatedHost, { plot, left }: UpgradeScenario): void {
  for (let round = 0; round < 16; round++) {
    const { op } = sim.state
    const isOver = op?.state === left && isFinished(sim, plot)
    // A stuck release is still restarted.
    if (isOver && left === 'stuck') sim.advance(5_000)
    if (isOver) return
    const isUpgraded = op === null && sim.state.pointer?.release === releaseB
    if (isUpgraded && plot === 'fleet-rollback') {
      sim.dispatch({
        tag: 'fleet-rollback',
        release: releaseB,
        atMs: sim.nowMs + 60_000,
        why: 'halted'
      })
    } else if (isUpgraded && plot === 'loss') sim.dispatch({ tag: 'rollback', acceptLoss: true })
    else if (plot === 'crash' && op?.state === 'trial') crash(sim)
    // After a boot the node tests the old version first, and the daemon offers no upgrade meanwhile.
    else if (plot === 'crash' && sim.state.isRebooted && isCheckingOldVersion(sim))
      sim.advance(60_000)
    else if (plot === 'again') sim.dispatch({ tag: 'restart' })
    else if (plot === 'shadow') {
      sim.dispatch({ tag: 'set-target', release: releaseB, kind: 'code' })
      sim.dispatch({ tag: 'shadow', release: releaseB })
    } else upgrade(sim, releaseB)
    sim.advance(plot === 'crash' ? 5_000 : 700_000)
  }
  throw new Unfinished(
    `the scenario has not ended, and is in the state ${sim.state.op?.state ?? 'idle'}`
  )
}

/** Checks the final state. Returns the first violation, or null. */
export function checkFinalState(sim: SimulatedHost, scenario: UpgradeScenario): string | null {
  const { op, pointer } = sim.state
  const { left, or } = scenario
  const end = or !== undefined && sim.serving === or ? or : scenario.end
  if (op?.state !== left) return `still ${op?.state ?? 'idle'}`
  if (sim.serving !== end) return `serves ${sim.serving?.slice(0, 1) ?? 'nothing'}`
  if (sim.pointer?.release !== end || pointer?.release !== end) return 'wrong pointer'
  if (left === undefined && pointer.phase !== 'committed') return 'is not committed'
  const running = [sim.procs.a, sim.procs.b].filter((proc) => proc !== null && proc.role !== 'down')
  if (running.length !== 1) return `${running.length} processes`
  if (running[0]?.gen !== pointer.gen) return 'runs on the wrong state generation'
  if (sim.snapshots.size > 0) return 'a copy is left'
  return [...sim.gens.values()].every(({ sealed }) => sealed) ? null : 'half a generation is left'
}

function isFinished({ state, done }: SimulatedHost, plot: Script): boolean {
  if (plot === 'again')
    return done.some((command) => command.tag === 'report' && command.again === true)
  const current = state.pointer?.release
  switch (plot) {
    case 'good':
      return current === releaseB
    case 'shadow':
      return state.op?.verdicts !== null && state.op?.turn === 'no'
    case 'bad':
      return isQuarantined(state, releaseB) || (state.op === null && current === releaseB)
    case 'fleet-rollback':
    case 'loss':
      return isQuarantined(state, releaseB)
    case 'crash':
      return state.op?.state === 'stuck' || isQuarantined(state, releaseB)
    default:
      return done.length === 0
  }
}

function isCheckingOldVersion({ state }: SimulatedHost): boolean {
  return state.op === null && state.failure?.kind === 'checking-old-version'
}

function crash(sim: SimulatedHost): void {
  for (const name of ['a', 'b'] as const) {
    if (sim.procs[name]?.release === releaseB) sim.exit(name)
  }
}

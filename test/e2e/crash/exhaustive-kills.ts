/** Kills the simulated daemon at every point of a scenario and checks its recovery. */
import {
  Killed,
  releaseA,
  releaseB,
  type SimulatedHost,
  installed
} from '../../support/core/cutover/simulated-host.ts'
import {
  checkFinalState,
  playScenario,
  Unfinished,
  type UpgradeScenario
} from '../../support/core/cutover/upgrade-scenarios.ts'

export interface CrashTally {
  runs: number
  half: number
  readonly faults: string[]
}

export interface KillOptions {
  /** Variants to run: true kills only the daemon, false the whole machine. */
  readonly alive: readonly boolean[]
  /** Points into recovery at which to kill again, one run each; `Infinity` for no second kill. */
  readonly again: readonly number[]
}

/** Counts the kill points (journal writes and commands) of an uninterrupted scenario. */
export function countKillPoints(scenario: UpgradeScenario): number {
  const sim = installed(releaseA, scenario.rules)
  playScenario(sim, scenario)
  const failure = checkFinalState(sim, scenario)
  if (failure !== null) throw new Error(`${scenario.name}: ${failure} without any kill`)
  return sim.points
}

/** Kills at every point of a scenario, and again during each recovery. */
export function killEverywhere(
  scenario: UpgradeScenario,
  { alive, again }: KillOptions,
  tally: CrashTally
): void {
  const points = countKillPoints(scenario)
  for (const isAlive of alive) {
    for (let first = 1; first <= points; first++) {
      for (const second of again) {
        const failure = runWithKills(scenario, isAlive, [first, second])
        tally.runs++
        if (failure === null) continue
        tally.half++
        const victim = isAlive ? 'daemon' : 'machine'
        tally.faults.push(
          `${scenario.name}: ${victim} killed at ${first}, then ${second}: ${failure}`
        )
      }
    }
  }
}

/**
 * The journal can be ahead of the launcher. Kills the daemon at every point, with all stop commands
 * from the first, second or later one lost. Returns the failures.
 */
export function killWithLostStops(scenario: UpgradeScenario): readonly string[] {
  const whole = installed(releaseA, scenario.rules)
  playScenario(whole, scenario)
  const faults: string[] = []
  for (let delivered = 0; delivered < whole.commands('end').length; delivered++) {
    for (let kill = 1; kill <= whole.points; kill++) {
      const sim = installed(releaseA, scenario.rules)
      sim.killAfter = kill
      sim.stopsDelivered = delivered
      try {
        playScenario(sim, scenario)
      } catch (error) {
        // Until the restart, the scenario may wait for a process whose stop was lost.
        if (!(error instanceof Killed || error instanceof Unfinished)) throw error
      }
      sim.killAfter = Infinity
      sim.restart(true)
      playScenario(sim, scenario)
      const failure = checkFinalState(sim, scenario)
      if (failure !== null)
        faults.push(`${scenario.name}: killed at ${kill}, ${delivered} stops arrived: ${failure}`)
    }
  }
  return faults
}

function runWithKills(
  scenario: UpgradeScenario,
  alive: boolean,
  kills: readonly number[]
): string | null {
  const sim = installed(releaseA, scenario.rules)
  for (const kill of [...kills, Infinity]) {
    sim.killAfter = sim.points + kill
    try {
      if (sim.points > 0) sim.restart(alive)
      playScenario(sim, scenario)
      return checkFinalState(sim, scenario)
    } catch (error) {
      if (!(error instanceof Killed)) return error instanceof Error ? error.message : 'it threw'
      if (!hasValidPointer(sim)) return 'invalid pointer'
    }
  }
  return 'it never ended'
}

function hasValidPointer({ pointer }: SimulatedHost): boolean {
  return pointer?.release === releaseA || pointer?.release === releaseB
}

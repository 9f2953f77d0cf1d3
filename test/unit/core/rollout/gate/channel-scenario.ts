import { toHex, type Bytes } from '../../../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../../../lib/core/base/units.ts'
import { quickPlan, stagesOf } from '../../../../support/core/rollout/quick-plan.ts'
import { channelReleases } from '../../../../../lib/core/rollout/state/release-facts.ts'
import { SimulatedFleet } from '../../../../support/core/rollout/simulated-fleet.ts'
import { rolloutStatus } from '../../../../../lib/core/rollout/outcome/outcome.ts'

export interface ChannelStep {
  /** A signer action or fleet event. */
  readonly do?: string
  /** Time to advance, such as "5m". */
  readonly after?: string
  /** A release name and the state to wait for. */
  readonly until?: string
  /** The expected state of each release, by name. */
  readonly is: Readonly<Record<string, string>>
}

export interface ChannelScenario {
  readonly story: string
  /** Releases that crash on every node. */
  readonly crash?: readonly string[]
  readonly steps: readonly ChannelStep[]
}

const nodes = 24
const timeoutMs = 30 * DAY
const units: Readonly<Record<string, number>> = { s: SECOND, m: MINUTE, h: HOUR }

const policy = quickPlan(nodes, {
  stages: stagesOf([50, 100], '8m'),
  fillWithin: '2h',
  undoSpread: '1m'
})

/** Runs a scenario of successive releases on one channel against a simulated fleet. */
export class ChannelRunner {
  readonly #fleet: SimulatedFleet
  readonly #names = new Map<string, Bytes>()
  readonly #crashes: Set<string>

  constructor({ crash = [] }: ChannelScenario) {
    this.#crashes = new Set(crash)
    const behaves = (_: unknown, release: string) => {
      const [name = ''] = [...this.#names].find(([, id]) => toHex(id) === release) ?? []
      return this.#crashes.has(name) ? 'crash' : 'good'
    }
    this.#fleet = new SimulatedFleet({ nodes, latencyMs: 5_000, behaves })
    this.#fleet.installFirst(policy, MINUTE)
  }

  play({ do: action, after, until }: ChannelStep): void {
    const host = this.#fleet
    if (action !== undefined) {
      this.#do(action.split(' '))
      host.run(SECOND)
    }
    const [, count, unit = ''] = /^(\d+)([smh])$/.exec(after ?? '') ?? []
    if (count !== undefined) host.run(Number(count) * (units[unit] ?? NaN))
    const [name = '', state] = until?.split(' ') ?? []
    if (state !== undefined) host.run(timeoutMs, () => this.stateOf(name) === state)
  }

  /** A release's state on the first node: its rollout phase, `queued` or `ended`. */
  stateOf(name: string): string {
    const node = this.#fleet.nodes[0]!
    const input = this.#fleet.inputOf(node)
    const hex = toHex(this.#idOf(name))
    const facts = channelReleases(input.trustState, 'stable').find((release) => release.hex === hex)
    if (facts === undefined) return 'unknown'
    const status = rolloutStatus(input, facts)
    if (status === 'ended') return status
    return input.memory.runs[hex]?.phase ?? (status === 'new' ? 'queued' : status)
  }

  #do([command = '', name = '', , next = '']: readonly string[]): void {
    const host = this.#fleet
    const seq = 2 + this.#names.size
    if (command === 'release') this.#names.set(name, host.release(seq, policy))
    else if (command === 'supersede') {
      this.#names.set(next, host.release(seq, policy, { supersedes: this.#idOf(name) }))
    } else if (command === 'abort') host.control(this.#idOf(name), { action: 'abort' })
    else if (command === 'resume') host.control(this.#idOf(name), { action: 'resume', resume: 1 })
    else if (command === 'mend') this.#crashes.delete(name)
    else if (command === 'mute' || command === 'speak') {
      for (const node of host.nodes) node.mute = command === 'mute'
    } else throw new Error(`unknown scenario action "${command}"`)
  }

  #idOf(name: string): Bytes {
    const id = this.#names.get(name)
    if (id === undefined) throw new Error(`there is no release "${name}"`)
    return id
  }
}

import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import {
  failingPlan,
  installFirst,
  isSettled,
  phaseOf,
  plan as quickPlan,
  until,
  type TestFleet
} from '../../support/fleet/test-fleet.ts'
import { httpGet } from '../../support/host/http-load.ts'
import { makeTree } from '../../support/host/launcher-rig.ts'
import type { Member } from '../fleet.ts'
import { Load } from '../load.ts'
import type { Shipped } from '../releases.ts'

/** Each node serves the good values for five seconds before the next one takes them. */
const plan = {
  ...quickPlan,
  gate: { ...quickPlan.gate, checkpoints: ['1s', '5s', '7s', '30s', '60s'] }
}

/** The result of one parameter release. */
export interface ParamsResult {
  /** Apps using the expected parameters. */
  readonly inForce: number
  /** Apps that restarted; expected to be 0. */
  readonly restarted: number
  readonly seconds: number
}

export interface ParamsOutcome {
  readonly ok: boolean
  readonly nodes: number
  readonly good: ParamsResult
  /** `exposed`: nodes that ever had the bad value. */
  readonly bad: ParamsResult & { readonly exposed: number; readonly halted: boolean }
  readonly lost: number
}

/** Reports a step as text and structured facts. */
type ReportStep = (text: string, facts: { readonly phase: string }) => void

const withinMs = 180_000

/** Publishes good and then bad parameters to a serving fleet, without restarting any app. */
export class ParamsScenario {
  readonly #testbed: TestFleet
  readonly #report: ReportStep
  #pids: readonly number[] = []
  /** Label and greeting of the last good release. */
  #label = ''
  #greeting = ''

  constructor(testbed: TestFleet, report: ReportStep) {
    this.#testbed = testbed
    this.#report = report
  }

  async run(): Promise<ParamsOutcome> {
    const { fleet } = this.#testbed
    const nodes = fleet.members.length
    await this.install()
    const load = new Load(
      fleet.members.map(({ port }) => port),
      250
    )
    load.start()
    const good = await this.#good()
    const bad = await this.bad()
    await load.stop()
    const isGood = good.inForce === nodes && good.restarted === 0
    const isRolledBack = bad.inForce === nodes && bad.restarted === 0 && bad.halted
    const ok = isGood && isRolledBack && bad.exposed <= 2 && load.lost === 0
    return { ok, nodes, good, bad, lost: load.lost }
  }

  /** Installs the app and its initial parameters on every node. */
  async install(): Promise<void> {
    const { members } = this.#testbed.fleet
    await installFirst(this.#testbed, await this.#writeRelease('1.0.0', 'hello', 0))
    this.#pids = members.map(pidOf)
    ;[this.#label, this.#greeting] = ['1.0.0', 'hello']
    this.#report(`${members.length} nodes run 1.0.0 and answer "hello"`, { phase: 'installed' })
  }

  async #good(): Promise<ParamsResult> {
    const shipped = await this.#writeRelease('1.1.0', 'good day', 1)
    const { ceremony, fleet } = this.#testbed
    const begun = performance.now()
    const release = await ceremony.release(shipped, { plan, seeds: this.#seeds, kind: 'params' })
    this.#report(`${shipped.label} is published: the same code, another greeting`, {
      phase: 'good'
    })
    await until(
      fleet,
      `rollout of ${shipped.label}`,
      () =>
        fleet.members.every(isSettled(shipped)) &&
        fleet.members.every((member) => phaseOf(member, release) === 'completed'),
      withinMs
    )
    ;[this.#label, this.#greeting] = [shipped.label, 'good day']
    return await this.#collectResult(begun)
  }

  /** Publishes a schema-valid value that makes the app's tasks fail. */
  async bad(): Promise<ParamsOutcome['bad']> {
    const shipped = await this.#writeRelease('1.2.0', 'oh', 60)
    const { ceremony, fleet } = this.#testbed
    const begun = performance.now()
    const release = await ceremony.release(shipped, {
      plan: failingPlan,
      seeds: this.#seeds,
      kind: 'params'
    })
    this.#report(`${shipped.label} is published: it makes 60 % of tasks fail`, {
      phase: 'bad'
    })
    const isHalted = (member: Member): boolean => phaseOf(member, release) === 'halted'
    await until(
      fleet,
      `halt of ${shipped.label}`,
      () => fleet.members.every(isHalted) && fleet.members.every(isSettled({ label: this.#label })),
      withinMs
    )
    const exposed = fleet.members.filter(({ status }) =>
      status?.attempts.some((attempt) => attempt.release === release)
    )
    return { ...(await this.#collectResult(begun)), exposed: exposed.length, halted: true }
  }

  /** Queries the apps directly rather than trusting node status. */
  async #collectResult(begunMs: number): Promise<ParamsResult> {
    const { members } = this.#testbed.fleet
    const answers = await Promise.all(
      members.map(async ({ port }) => JSON.parse(await httpGet(port)) as AppResponse)
    )
    return {
      inForce: answers.filter(({ greeting }) => greeting === this.#greeting).length,
      restarted: answers.filter(({ pid }, at) => pid !== this.#pids[at]).length,
      seconds: Math.round((performance.now() - begunMs) / 1_000)
    }
  }

  get #seeds(): number {
    return Math.min(2, this.#testbed.fleet.members.length)
  }

  /** Writes the fixture app with the given label and parameters. */
  async #writeRelease(label: string, greeting: string, failing: number): Promise<Shipped> {
    const folder = join(this.#testbed.root, 'releases', label)
    // A slow machine must neither look unhealthy nor commit before it has detected the failure.
    const timers = { health: { interval: 1, badFor: 6 }, handover: { observe: 12 } }
    await makeTree(folder, 'tunable', { version: label, ...timers })
    await writeFile(join(folder, 'params.json'), JSON.stringify({ greeting, failing }))
    return { label, folder }
  }
}

/** The response of `fixtures/apps/tunable`. */
interface AppResponse {
  readonly pid: number
  readonly greeting: string
}

function pidOf({ status }: Member): number {
  return status?.app?.pid ?? 0
}

/** Rows of the summary table. */
export function paramsRows(
  { ok, nodes, good, bad, lost }: ParamsOutcome,
  seconds: number
): readonly (readonly [string, string])[] {
  return [
    ['new parameters', `active in ${good.inForce} of ${nodes} apps`],
    ['  restarted', `${good.restarted}`],
    ['  took', `${good.seconds} s`],
    ['bad parameters', `${bad.exposed} exposed, ${bad.halted ? 'halted' : 'NOT halted'}`],
    ['  rolled back', `previous values active in ${bad.inForce} of ${nodes} apps`],
    ['  restarted', `${bad.restarted}`],
    ['  took', `${bad.seconds} s`],
    ['requests lost', `${lost}`],
    ['passed', ok ? `yes, in ${seconds} s` : 'NO']
  ]
}

/** Evaluates and summarizes the main demo. */
import { residentMb, type Fleet } from './fleet.ts'
import type { Load } from './load.ts'
import type { Options } from './options.ts'

export interface GoodReleaseResult {
  readonly upgraded: number
  /** Nodes that upgraded before any result was available. */
  readonly firstStage: number
  readonly completed: boolean
  readonly seconds: number
}

export interface BadReleaseResult {
  /** Nodes that ever started the release. */
  readonly exposed: number
  readonly restored: number
  readonly halted: boolean
  /** Starts after the halt; expected to be 0. */
  readonly triedAgain: number
  /** The dashboard's headline. */
  readonly verdict: string
  readonly seconds: number
}

export interface Outcome {
  readonly ok: boolean
  readonly nodes: number
  readonly good: GoodReleaseResult & { readonly lost: number }
  readonly bad: BadReleaseResult
  readonly load: {
    readonly answered: number
    readonly lost: number
    readonly reasons: Readonly<Record<string, number>>
  }
  readonly residentMb: { readonly daemon: number; readonly launcher: number }
}

/** Decides whether the demo passed. */
export async function evaluateDemo(
  options: Options,
  fleet: Fleet,
  load: Load,
  results: { readonly good: Outcome['good']; readonly bad: BadReleaseResult }
): Promise<Outcome> {
  const { good, bad } = results
  const goodPassed =
    good.upgraded === options.nodes && good.firstStage === 1 && good.completed && good.lost === 0
  const badPassed =
    bad.exposed <= 2 && bad.restored === options.nodes && bad.halted && bad.triedAgain === 0
  const reasons: Record<string, number> = {}
  for (const tally of load.tallies) {
    for (const [reason, count] of tally.reasons) reasons[reason] = (reasons[reason] ?? 0) + count
  }
  return {
    ok: goodPassed && badPassed,
    nodes: options.nodes,
    good,
    bad,
    load: { answered: load.answered, lost: load.lost, reasons },
    residentMb: await memory(fleet)
  }
}

/** Median resident memory over the fleet, in MB. */
async function memory(fleet: Fleet): Promise<Outcome['residentMb']> {
  await fleet.refresh()
  const median = async (name: 'daemon' | 'launcher'): Promise<number> => {
    const sizes = await Promise.all(
      fleet.members.map((member) => residentMb(member.status?.pids[name] ?? 0))
    )
    sizes.sort((a, b) => a - b)
    return Math.round(sizes[Math.floor(sizes.length / 2)] ?? 0)
  }
  return { daemon: await median('daemon'), launcher: await median('launcher') }
}

export function summaryRows(
  outcome: Outcome,
  seconds: number
): readonly (readonly [string, string])[] {
  const { good, bad, load, nodes } = outcome
  return [
    ['good release', `${good.upgraded} of ${nodes} upgraded, ${good.firstStage} node first`],
    ['  requests lost', `${good.lost}`],
    ['  took', `${good.seconds} s`],
    ['bad release', `${bad.exposed} exposed, ${bad.restored} of ${nodes} on the good one`],
    ['  halted', bad.halted ? 'yes' : 'no'],
    ['  tried again', `${bad.triedAgain}`],
    ['  took', `${bad.seconds} s`],
    ['load', `${load.answered} answered, ${load.lost} failed${formatReasons(load.reasons)}`],
    [
      'memory',
      `${outcome.residentMb.daemon} MB per daemon, ${outcome.residentMb.launcher} MB per launcher`
    ],
    ['passed', outcome.ok ? `yes, in ${seconds} s` : 'NO']
  ]
}

function formatReasons(reasons: Outcome['load']['reasons']): string {
  const list = Object.entries(reasons).map(([reason, count]) => `${reason} × ${count}`)
  return list.length === 0 ? '' : ` (${list.join(', ')})`
}

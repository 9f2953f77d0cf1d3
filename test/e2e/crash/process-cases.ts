/** Crash cases that run against real daemon processes. */
import type { CrashCase } from './process-runner.ts'

type UpgradePath = Omit<CrashCase, 'kills'> & { readonly edges: readonly number[] }

/** Upgrades between fixture apps, with the state machine edges each one takes. */
export const upgradePaths: readonly UpgradePath[] = [
  { from: 'good', to: 'better', end: 'better', edges: [1, 2, 3, 4, 6, 7, 13, 14, 15, 16, 17, 18] },
  {
    from: 'stateful1',
    to: 'stateful2',
    end: 'stateful2',
    edges: [1, 2, 3, 4, 6, 7, 8, 9, 10, 11, 13, 14, 15, 17, 18]
  },
  { from: 'good', to: 'better', end: 'better', shadow: true, edges: [7, 8, 9, 10, 11, 13, 14] },
  { from: 'good', to: 'exiting', end: 'good', varies: true, edges: [7, 13, 14, 15, 30, 31, 33] }
]

/** One kill per edge, plus a second kill during recovery where it restarts from `waiting`. */
export function crashCasesFor({ edges, ...upgrade }: UpgradePath): readonly CrashCase[] {
  return edges.flatMap((edge) => {
    const once = { ...upgrade, kills: [`${edge}:1`] }
    const restartsFromWaiting = edge >= 7 && edge <= 14
    return restartsFromWaiting ? [once, { ...upgrade, kills: [`${edge}:1`, '0:1'] }] : [once]
  })
}

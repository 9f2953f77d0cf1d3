import type { Cause } from '../../records/evidence/evidence.ts'
import { wordOf, type Voice } from './voices.ts'

/** What one node found when it ran a release in a shadow, beside what runs. */
export interface ShadowSaid {
  readonly result: 'ok' | 'fail' | 'unable'
  readonly cause: Cause
  /** Who runs the node: two failures of one operator may be one machine room. */
  readonly operator: string
}

/** What the first able nodes found, of those with the smallest places (docs/gate.md, shadow). */
export interface Shadows {
  readonly ok: number
  readonly failed: number
  /** They have no way to look: neither passed nor failed. */
  readonly unable: number
  /** Different operators among those it failed for. */
  readonly operators: number
  /** Why it failed, each once, sorted. */
  readonly causes: readonly Cause[]
}

export const noShadows: Shadows = { ok: 0, failed: 0, unable: 0, operators: 0, causes: [] }

/** Shadows kept of one rollout, those that could not look among them. */
export const shadowsMax = 128
/** After so many smaller places that could not look nobody further tries. */
const unableMax = 64

/** The `first` smallest places that could look count, and no more. */
export function readShadows(voices: readonly Voice<ShadowSaid>[], first: number): Shadows {
  const said = voices.flatMap((voice) => wordOf(voice)?.said ?? [])
  const looked = said.filter(({ result }) => result !== 'unable').slice(0, first)
  const failed = looked.filter(({ result }) => result === 'fail')
  return {
    ok: looked.length - failed.length,
    failed: failed.length,
    unable: said.length - said.filter(({ result }) => result !== 'unable').length,
    operators: new Set(failed.map(({ operator }) => operator)).size,
    causes: [...new Set(failed.map(({ cause }) => cause))].toSorted()
  }
}

/** Whether one more look at this place would count, or is needed to find somebody able. */
export function lacksShadow(
  voices: readonly Voice<ShadowSaid>[],
  { rank, first }: { readonly rank: bigint; readonly first: number }
): boolean {
  const before = voices.filter((voice) => voice.rank < rank)
  const unable = before.filter((voice) => wordOf(voice)?.said.result === 'unable').length
  return before.length - unable < first && unable < unableMax
}

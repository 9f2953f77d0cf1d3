/** Compares `requires` of a release with a node or an installation of the library. */
import { isAtLeast } from '../../base/parse.ts'
import type { OtaJson } from './types.ts'

export type Requirements = Partial<OtaJson['requires']>

/** A requirement does not apply where its fact is absent, as `node` on Bare or `installer` on a node. */
export interface RequirementFacts {
  readonly platform?: string
  readonly arch?: string
  readonly node?: string | undefined
  /** The version of Upswell. */
  readonly daemon?: string
  /** Empty if the launcher states none. */
  readonly installer?: string
}

interface UnmetRequirement {
  readonly requirement: 'os' | 'arch' | 'installer' | 'node' | 'daemon'
  readonly needs: string
  readonly has: string
}

/** The first requirement that is not met, or null. */
export function findUnmet(
  requires: Requirements,
  facts: RequirementFacts
): UnmetRequirement | null {
  for (const requirement of ['os', 'arch'] as const) {
    const accepted = requires[requirement] ?? []
    const has = requirement === 'os' ? facts.platform : facts.arch
    if (has !== undefined && accepted.length > 0 && !accepted.includes(has))
      return { requirement, needs: accepted.join(' or '), has }
  }
  // A new installer often brings the other two, so it is named first.
  for (const requirement of ['installer', 'node', 'daemon'] as const) {
    const [needs, has] = [requires[requirement] ?? '', facts[requirement]]
    if (has !== undefined && needs !== '' && !isAtLeast(has, needs))
      return { requirement, needs, has }
  }
  return null
}

/** Such as "node >=22" or "linux or darwin". */
export function describeNeed({ requirement, needs }: UnmetRequirement): string {
  return requirement === 'os' || requirement === 'arch' ? needs : `${requirement} ${needs}`
}

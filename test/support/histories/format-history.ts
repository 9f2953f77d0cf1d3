/** Draws histories of a program that converts its own data, with long absences and newcomers. */
import { DAY, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'

export interface FormatRelease {
  readonly tag: 'release'
  /** `crash` exits once it has converted the data, and `early-crash` before that. */
  readonly quality: 'good' | 'errors' | 'crash' | 'early-crash'
  /**
   * - `next`: a new schema, from those that the members have.
   * - `same`: the schema of the last release.
   * - `abandon`: the schema of the release in service, which strands the converted nodes.
   */
  readonly schema: 'next' | 'same' | 'abandon'
  /** `none`: it converts nothing. `range`: its plan admits only nodes on the release in service. */
  readonly limit: 'none' | 'range' | null
}

export type FormatAction =
  | FormatRelease
  | { readonly tag: 'abort' | 'join' | 'all-on' }
  /** A node is switched off until `all-on`, loses power briefly, or is on hold until `all-on`. */
  | { readonly tag: 'off' | 'reboot' | 'hold'; readonly pick: number }
  | { readonly tag: 'silence'; readonly forMs: number }

export interface FormatHistory {
  readonly seed: number
  readonly network: 'private' | 'public' | 'open'
  readonly servers: number
  readonly isStaged: boolean
  /** A step without `afterMs` follows once the rollout before it has ended. */
  readonly steps: readonly (FormatAction & { readonly afterMs?: number })[]
}

export function drawFormatHistory(seed: number): FormatHistory {
  const random = new SeededRandom(seed)
  const pick = <const T>(...values: T[]): T => values[Math.floor(random.next() * values.length)]!
  const soon = (): number => pick(20 * SECOND, 40 * SECOND, MINUTE, 2 * MINUTE, 5 * MINUTE)
  const release = (fields: Partial<FormatRelease> = {}): FormatRelease => ({
    tag: 'release',
    quality: 'good',
    schema: pick('next', 'next', 'same'),
    limit: pick(null, null, null, null, 'none', 'range'),
    ...fields
  })
  const fix = () =>
    release({ schema: pick('same', 'same', 'same', 'next', 'abandon'), limit: null })
  const bad = () => release({ quality: pick('errors', 'crash', 'early-crash'), limit: null })
  const episodes: (() => FormatHistory['steps'])[] = [
    () => [release()],
    () => [release(), release()],
    () => [{ tag: 'off', pick: random.next() }, release({ schema: 'next' }), release()],
    () => [release(), { tag: 'reboot', pick: random.next(), afterMs: soon() }],
    () => [release(), { tag: 'abort', afterMs: soon() }, { tag: 'join', afterMs: soon() }, fix()],
    () => [release(), { tag: 'abort' }, fix()],
    () => [bad(), { tag: pick('abort', 'join') }, fix()],
    () => [bad(), { tag: pick('off', 'hold'), pick: random.next() }, fix()],
    () => [{ tag: 'silence', forMs: pick(1, 10) * DAY }],
    () => [{ tag: pick('join', 'all-on') }]
  ]
  const first = pick([], [{ tag: 'off', pick: random.next() }])
  const rest = Array.from({ length: pick(2, 3, 3, 4) }, () => pick(...episodes)())
  const isStaged = seed % 20 === 0
  return {
    seed,
    network: (['private', 'public', 'open'] as const)[seed % 3]!,
    servers: isStaged ? 6 : pick(2, 2, 3, 3, 4),
    isStaged,
    steps: [...first, ...rest.flat()]
  }
}

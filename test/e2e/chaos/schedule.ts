/** Draws the releases and accidents of a run. The same seed always gives the same schedule. */
import { FuzzRandom } from '../../security/fuzz/random.ts'

export const nodeCount = 5

/** These happen between two releases. */
const earlyKinds = ['reinstall', 'publisher-backup', 'publisher-empty', 'renew-trust'] as const
/** These happen during a rollout, and can overlap. */
const rolloutKinds = [
  'kill-app',
  'kill-daemon',
  'kill-launcher',
  'kill-machine',
  'kill-publisher',
  'partition',
  'clock-behind',
  'clock-ahead',
  'clock-1970',
  'damage',
  'clone',
  'move',
  'old-backup'
] as const
export const accidentKinds = [...earlyKinds, ...rolloutKinds]
export type AccidentKind = (typeof accidentKinds)[number]

/** `aborted` passes every check, so the signer has to stop it. */
export const faults = [
  'exits',
  'crashes',
  'crashes-late',
  'unhealthy',
  'errors',
  'lossy-migration',
  'aborted'
] as const
export type Fault = (typeof faults)[number]

export interface Release {
  readonly number: number
  readonly label: string
  readonly schema: number
  readonly proxy: 'bytes' | 'hold'
  readonly fault: Fault | null
}

export interface Accident {
  readonly kind: AccidentKind
  readonly node: number
  /** Hits the first (0) or second (1) node to upgrade, instead of `node`. */
  readonly upgrade: number | null
  readonly delayMs: number
  readonly durationMs: number
  /** Seeds the remaining choices, such as the files to damage. */
  readonly variant: number
}

export interface Round {
  readonly release: Release
  readonly before: readonly Accident[]
  readonly during: readonly Accident[]
}

interface ScheduleOptions {
  readonly seed: string
  readonly releases: number
  readonly kinds: readonly AccidentKind[]
  readonly faults: readonly Fault[]
}

const accidentsPerRound = 4

/** The first and last releases are good, as are two thirds of all. The first has no accidents. */
export function createSchedule(options: ScheduleOptions): readonly Round[] {
  const random = new FuzzRandom(options.seed, 0)
  const releases = drawReleases(options)
  let deck: AccidentKind[] = []
  return releases.map((release) => {
    const kinds = new Set<AccidentKind>()
    const count = release.number === 1 ? 0 : Math.min(accidentsPerRound, options.kinds.length)
    // Every kind is used once before any is repeated.
    while (kinds.size < count) {
      if (deck.length === 0) deck = shuffle(options.kinds, random)
      const index = deck.findIndex((kind) => !kinds.has(kind))
      kinds.add(deck.splice(index, 1)[0]!)
    }
    const isEarly = (kind: AccidentKind): boolean => earlyKinds.some((early) => early === kind)
    const draw = (kind: AccidentKind, upgrade: number | null): Accident => ({
      kind,
      node: random.below(nodeCount),
      upgrade,
      delayMs: isEarly(kind) ? 0 : random.below(upgrade === null ? 20_000 : 6_000),
      durationMs: 2_000 + random.below(20_000),
      variant: random.below(1_000_000)
    })
    return {
      release,
      before: [...kinds].filter(isEarly).map((kind) => draw(kind, null)),
      during: [...kinds]
        .filter((kind) => !isEarly(kind))
        .map((kind, i) => draw(kind, i < 2 ? i : null))
    }
  })
}

function drawReleases(options: ScheduleOptions): readonly Release[] {
  const random = new FuzzRandom(options.seed, 1)
  const numbers = Array.from({ length: options.releases }, (_, index) => index + 1)
  const bad = shuffle(numbers.slice(1, -1), random).slice(0, Math.floor(numbers.length / 3))
  const deck = shuffle(options.faults, random)
  let [highestSchema, goodSchema] = [1, 1]
  return numbers.map((number) => {
    const fault = bad.includes(number) ? (deck[bad.indexOf(number) % deck.length] ?? null) : null
    const migrates = number > 1 && (fault === 'lossy-migration' || random.chance(2, 5))
    const schema = migrates ? ++highestSchema : goodSchema
    if (fault === null) goodSchema = schema
    const proxy = random.pick(['bytes', 'bytes', 'hold'] as const)
    return { number, label: `${number}.0.0`, schema, proxy, fault }
  })
}

export function shuffle<T>(items: readonly T[], random: FuzzRandom): T[] {
  const rest = [...items]
  return items.flatMap(() => rest.splice(random.below(rest.length), 1))
}

export function describeRound({ release, before, during }: Round): string {
  const { label, fault, schema, proxy } = release
  const accidents = [
    ...before.map(({ kind }) => `${kind} beforehand`),
    ...during.map(
      ({ kind, upgrade, delayMs }) =>
        `${kind} ${(delayMs / 1_000).toFixed(1)} s into ${upgrade === null ? 'the rollout' : `upgrade ${upgrade + 1}`}`
    )
  ]
  return `${label} (${fault ?? 'good'}, schema ${schema}, ${proxy}): ${accidents.join(', ') || 'no accidents'}`
}

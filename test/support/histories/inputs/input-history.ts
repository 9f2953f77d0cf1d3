/** Adds inputs to the history of a seed. They have random numbers of their own. */
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { drawHistoryIn, type HardHistory, type HardStep, type networkKinds } from '../hardships.ts'
import type { InputStep } from './event.ts'
import { libraryEvents } from './library-events.ts'
import { operatorEvents } from './operator-events.ts'
import { signerEvents } from './signer-events.ts'

export type InputHistoryStep = HardStep | (InputStep & { readonly afterMs: number })

export interface InputHistory extends Omit<HardHistory, 'steps'> {
  readonly libraryUsers?: readonly InputStep['on'][]
  readonly hasSideChannels?: boolean
  /** Whether its releases have a release command. */
  readonly migrates?: boolean
  readonly steps: readonly InputHistoryStep[]
}

type Kind = (typeof networkKinds)[number]

/** Half of the networks have followers. */
const kinds: readonly Kind[] = ['public', 'private', 'public', 'open']
/** The inputs take the place of a history's later steps. */
const stepsMax = 4
/** Events that mean little without another one. */
const companions: Readonly<Record<string, string>> = {
  vote: 'plan with a vote',
  'program votes': 'plan with a vote',
  label: 'plan for some nodes',
  shamRestart: 'plan for some nodes',
  'required attestations': 'attest',
  'apply --skip-window': 'windows',
  apply: 'level',
  import: 'no peers',
  retire: 'channel'
}

export function drawInputHistory(seed: number, kind = kinds[seed % kinds.length]!): InputHistory {
  const random = new SeededRandom(seed + 2 ** 28)
  const oneOf = <T>(list: readonly T[]): T => list[Math.floor(random.next() * list.length)]!
  const base = drawHistoryIn(kind, seed)
  const steps = base.steps.filter(({ tag }) => tag !== 'burst').slice(0, stepsMax)
  // Few kinds of event in each history, so that they repeat and meet.
  const hasLibrary = random.next() < 0.4
  const tables = [operatorEvents, operatorEvents, operatorEvents, signerEvents, signerEvents]
  const events = [...tables, ...(hasLibrary ? [libraryEvents, libraryEvents] : [])]
    .map((table) => oneOf(Object.keys(table)))
    .flatMap((event) => [event, companions[event] ?? []].flat())
  const input = (): InputHistoryStep => ({
    tag: 'input',
    event: oneOf(events),
    on: kind === 'public' && random.next() < 0.4 ? 'follower' : 'member',
    pick: random.next(),
    canary: random.next() < 0.5,
    choice: random.next(),
    undoMs: oneOf([20 * SECOND, MINUTE, 3 * MINUTE, 3 * MINUTE, 10 * MINUTE, HOUR, null, null]),
    afterMs: Math.ceil(random.next() * oneOf([15, 90, 90, 400])) * SECOND
  })
  // Most inputs fall into the first minutes of a rollout.
  const inputsAfter = (step?: HardStep): readonly InputHistoryStep[] => {
    const isRelease = step === undefined || step.tag.startsWith('release')
    return Array.from({ length: oneOf(isRelease ? [1, 2, 3, 4] : [0, 0, 1]) }, input)
  }
  const has = (...parts: string[]) =>
    events.some((event) => parts.some((part) => event.includes(part)))
  const needsStages = has('tier', 'invite', 'widen --to', 'for some nodes', '--fixes')
  const isStaged = base.isStaged || (needsStages && random.next() < 0.3)
  return {
    ...base,
    isStaged,
    // Without traffic, a staged rollout takes hours.
    traffic: isStaged ? 10 : base.traffic,
    reliesOnGate: false,
    hasSmallLimits: false,
    servers: isStaged ? 5 + (seed % 2) : Math.min(3 + (seed % 2), base.servers),
    libraryUsers: !hasLibrary ? [] : kind === 'public' ? ['member', 'follower'] : ['member'],
    hasSideChannels: has('channel'),
    migrates: has('stop-run'),
    steps: [...inputsAfter(), ...steps.flatMap((step) => [step, ...inputsAfter(step)])]
  }
}

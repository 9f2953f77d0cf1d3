/** The part of a node's status that lists, for each process of a release, the checks that judged it. */

import { struct, type Codec } from './codec/codec.ts'
import { inOrder } from './codec/collections.ts'
import { text, uint } from './codec/primitives.ts'

/**
 * In the order of their bits. `measuring` stands for requests whose comparison has no result yet.
 * `schedule` marks a scheduled job, whose failed runs can only block a rollout.
 */
export const checkNames = [
  'requests',
  'measuring',
  'metrics',
  'errors',
  'activity',
  'verify',
  'probe',
  'schedule',
  'peers'
] as const
export type CheckName = (typeof checkNames)[number]

export type ProcessChecks = { readonly name: string; readonly checks: readonly CheckName[] }

const checkTexts: Readonly<Record<CheckName, string>> = {
  requests: 'requests',
  measuring: 'requests (still being compared)',
  metrics: 'named metrics',
  errors: 'errors in its output',
  activity: 'activity',
  verify: 'verify.run',
  peers: 'verify.peer',
  probe: 'a probe',
  schedule: 'its runs, if any were due'
}

/** The text that follows the words "judged by" in the output. */
export function describeChecks({ checks }: ProcessChecks): string {
  return (
    checks.map((check) => checkTexts[check]).join(', ') || 'nothing (it only had to keep running)'
  )
}

/** A reader ignores the bits of later versions. */
const checkBits: Codec<readonly CheckName[]> = {
  read(reader) {
    const bits = uint.read(reader)
    return checkNames.filter((_, bit) => (bits & (1 << bit)) !== 0)
  },
  write: (writer, checks) =>
    uint.write(
      writer,
      checks.reduce((bits, check) => bits | (1 << checkNames.indexOf(check)), 0)
    )
}

export const processesMax = 64
export const processChecks: Codec<readonly ProcessChecks[]> = inOrder(
  processesMax,
  struct({ name: text(32), checks: checkBits })
)

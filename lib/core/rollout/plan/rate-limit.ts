/** Implements the `rate.perMinute` setting of a policy file. */
import { DAY, MINUTE, PPM } from '../../base/units.ts'
import type { Policy } from '../../records/authority/policy.ts'
import { readCount, rejectField, rejectKeys, type Section } from './field-readers.ts'

const perMinuteMax = 100_000
const bakeMsMax = 14 * DAY

/** Reads the maximum number of upgrades per minute; 0 means no limit. */
export function readRate(file: Section): number {
  const rate = file.section('rate')
  const perMinute = rate.get('perMinute', 0, (value, path) => {
    const count = readCount(value, path)
    return count <= perMinuteMax ? count : rejectField(path, `must be at most ${perMinuteMax}`)
  })
  const hint = 'is not supported, since stages already grow: use `perMinute`'
  rejectKeys(rate, { base: hint, factor: hint, increaseOn: hint })
  rate.end()
  return perMinute
}

/**
 * Spreads upgrades over each stage's whole bake, extending it if needed, so that on average at most
 * `perMinute` nodes switch. The limit is part of the plan and needs no coordination.
 */
export function withRateLimit(policy: Policy, perMinute: number): Policy {
  const { plan } = policy
  if (perMinute === 0) return policy
  if (plan.small)
    rejectField('rate.perMinute', 'plan small upgrades nodes in turn: remove this field')
  const stages = plan.stages.map((stage, i) => {
    const previous = plan.stages[i - 1]
    const low =
      previous === undefined || previous.population !== stage.population ? 0 : previous.sharePpm
    const nodes = Math.ceil((plan.nodes * (stage.sharePpm - low)) / PPM)
    const bakeMs = Math.max(stage.bakeMs, Math.ceil((nodes * MINUTE) / perMinute))
    if (bakeMs > bakeMsMax) {
      rejectField('rate.perMinute', `${nodes} nodes of stage ${i + 1} would take more than 14 days`)
    }
    return { ...stage, bakeMs }
  })
  return { ...policy, plan: { ...plan, jitter: 1_000, stages } }
}

import { DAY, MINUTE, PPM } from '../../base/units.ts'
import type { Policy } from '../../records/authority/policy.ts'
import { readCount, refuse, refuseNames, type Section } from './values.ts'

const perMinuteMax = 100_000
const bakeMsMax = 14 * DAY

/** `rate`: at most so many nodes switch in a minute; 0: as the plan spreads them. */
export function readRate(file: Section): number {
  const rate = file.section('rate')
  const out = rate.get('perMinute', 0, (value, path) => {
    const count = readCount(value, path)
    return count <= perMinuteMax ? count : refuse(path, `is at most ${perMinuteMax}`)
  })
  const grows = 'stages grow by themselves: say `perMinute`'
  refuseNames(rate, { base: grows, factor: grows, increaseOn: grows })
  rate.end()
  return out
}

/**
 * The plan with its turns spread so that on average no more than `perMinute` nodes switch: over the
 * whole bake of each stage, and a longer one where that is too short. Nodes follow it like any
 * plan, so the rate holds without anybody counting.
 */
export function paced(policy: Policy, perMinute: number): Policy {
  const { plan } = policy
  if (perMinute === 0) return policy
  if (plan.small) refuse('rate.perMinute', 'plan small goes node by node: leave it out')
  const stages = plan.stages.map((stage, i) => {
    const before = plan.stages[i - 1]
    const low = before === undefined || before.who !== stage.who ? 0 : before.sharePpm
    const nodes = Math.ceil((plan.nodes * (stage.sharePpm - low)) / PPM)
    const bakeMs = Math.max(stage.bakeMs, Math.ceil((nodes * MINUTE) / perMinute))
    if (bakeMs > bakeMsMax) {
      refuse('rate.perMinute', `${nodes} nodes of stage ${i + 1} would take more than 14 days`)
    }
    return { ...stage, bakeMs }
  })
  return { ...policy, plan: { ...plan, jitter: 1_000, stages } }
}

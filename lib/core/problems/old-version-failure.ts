/** Tells a migration that breaks the old version from an outage, which would reach the canaries too. */
import { SECOND } from '../base/units.ts'
import { errorRates } from './error-rates.ts'
import type { ChannelFacts, NodeFacts } from './facts.ts'
import { mayBeOver } from './observation.ts'

/** Covers the time that reports spend in transit. */
const marginMs = 2 * SECOND
/** A process can pass its probe, or try to connect, for this long after its service has gone. */
const probeLagMs = 45 * SECOND

/**
 * `certain` if every canary has worked while most other nodes were failing. `undated` if that seems
 * so, but some of those nodes are too old to say when. Otherwise null.
 */
export function findOldVersionFailure({
  nodes,
  rollout
}: ChannelFacts): 'certain' | 'undated' | null {
  const canaries = nodes.filter(({ release }) => release === rollout?.release)
  const others = nodes.filter(({ release }) => release !== null && release !== rollout?.release)
  const hasTraffic = others.some(({ faults }) => faults?.errors !== undefined)
  const isDoubtful = (node: NodeFacts): boolean => {
    const { app, regression, diagnosis, processes } = node.faults ?? {}
    const rates = node.rates?.release === rollout?.release ? node.rates : null
    const isUnproven =
      rates === null
        ? hasTraffic && node.state !== 'running'
        : errorRates(node, rates.release).figure !== null
    return isFailing(node) || isUnproven || [app, regression, diagnosis, processes].some(Boolean)
  }
  if (canaries.length === 0 || canaries.some(isDoubtful)) return null
  const failing = others.filter(
    (other) => isFailing(other) && canaries.every((one) => hasWorkedMeanwhile(one, other) !== false)
  )
  if (2 * failing.length < others.length) return null
  return [...canaries, ...failing].every(({ observation }) => observation) ? 'certain' : 'undated'
}

export function isFailing(node: NodeFacts): boolean {
  const { state, faults } = node
  if (mayBeOver(node)) return false
  return state === 'down' || state === 'unhealthy' || faults?.errors !== undefined
}

/** Null if one of the two does not date what it has seen. */
function hasWorkedMeanwhile(canary: NodeFacts, other: NodeFacts): boolean | null {
  const [worked, failed] = [agesOf(canary), agesOf(other)]
  if (worked === null || failed === null) return null
  // Only requests answer for requests.
  const isAboutProbes = other.state === 'down' || other.state === 'unhealthy'
  const isWorking = worked.result === 'works' || (isAboutProbes && worked.result === 'passes')
  if (!isWorking || failed.result !== 'fails') return false
  const lastMs = isAboutProbes ? (canary.ageMs ?? 0) : worked.lastMs
  const neededMs = isAboutProbes ? probeLagMs : marginMs
  // It has worked after the start of that failure, and before its end.
  return failed.firstMs - lastMs >= neededMs && worked.firstMs - failed.lastMs >= neededMs
}

function agesOf({ observation, ageMs = 0 }: NodeFacts) {
  if (observation === undefined) return null
  const { result, forMs } = observation
  return { result, firstMs: ageMs + forMs, lastMs: ageMs + observation.ageMs }
}

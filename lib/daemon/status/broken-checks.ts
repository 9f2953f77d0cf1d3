/** The checks of `ota.json` that cannot run on this node, for its status and its failure reports. */
import type { NodeFaults } from '../../core/records/node-faults.ts'
import { analysisSettings } from '../../core/rollout/plan/analysis-settings.ts'
import { findStoredRelease } from '../../core/trust/state/derive-state.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import type { Deployer } from '../../host/deploy/deployer.ts'
import type { ShownFailure } from './failure-details.ts'

type Sources = Pick<Deployer, 'traffic' | 'folders'>

/** Checks with the same cause are one entry. A metric is a check if it has `bad`, or the plan names it. */
export function checksFault(
  { traffic, folders }: Sources,
  trustState: TrustState,
  running: string | null
): Pick<NodeFaults, 'brokenChecks' | 'peerTest'> {
  if (running === null) return {}
  const lasting = traffic.faults.of(running).filter(({ isLasting }) => isLasting)
  const policy = lasting.length > 0 && findStoredRelease(trustState, fromZ32(running))?.body.policy
  const planned = policy ? analysisSettings(policy).metrics.map(({ name }) => name) : []
  const faults = lasting.filter(({ name, isCompared }) => isCompared || planned.includes(name))
  const readings = [...new Set(faults.map(({ cause }) => cause))].map((cause) => ({
    kind: 'metric',
    names: faults.filter((fault) => fault.cause === cause).map(({ name }) => name),
    cause
  }))
  const { broken, unreached } = folders.peerCommands.record
  const peers = broken
    ? [{ kind: 'verify.peer', names: [broken.command], cause: broken.cause }]
    : []
  const brokenChecks = [...peers, ...readings]
  return {
    ...(brokenChecks.length > 0 && { brokenChecks }),
    ...(unreached && !broken && { peerTest: { state: 'unreachable' } })
  }
}

/** The last failure of each reading and of each command of `verify.peer`, with its output. */
export function checkFailures(
  { traffic, folders }: Sources,
  running: string | null
): readonly ShownFailure[] {
  const readings = traffic.faults
    .of(running ?? '')
    .filter(({ isLasting }) => isLasting)
    .map(({ name, cause, atMs, output }) => {
      const message = `metric ${name} cannot be read: ${cause}`
      return { release: running ?? '', atMs, message, output }
    })
  return [...readings, ...folders.peerCommands.record.failures].map(
    ({ release, atMs, message, output }) => ({
      release,
      atMs,
      source: 'check',
      message,
      errno: null,
      probe: null,
      output
    })
  )
}

/** A canary that blocks its rollout, because members that were healthy before it no longer are. */
import { SECOND } from '../base/units.ts'
import { describeStopWait } from '../cutover/guard/wait-text.ts'
import { abort, labelOf, type Subject } from './remedies.ts'
import { remedy } from './remedy.ts'
import type { Problem } from './types.ts'
import { memberName, memberRemedies } from './waiting-problem.ts'

export function blockedCanary(subject: Subject): Omit<Problem, 'channel' | 'node'> | null {
  const { node, channel } = subject
  const { release, faults: { canary } = {} } = node
  if (canary === undefined || canary.members.length === 0) return null
  if (channel.rollout?.release !== release || channel.rollout.outcome !== null) return null
  const { members, forMs } = canary
  const label = labelOf(channel, release)
  const stop = abort(subject, release)
  const purpose = `to install ${label} on the other members anyway`
  const widen = remedy(purpose, { kind: 'widen-all', release })
  const lost = describeStopWait({ cause: 'unavailable', members }, (key) =>
    memberName(subject, key)
  )
  // A machine that is off is the likelier cause, also of the failures of the other members.
  const silent = members.filter(({ state }) => state === 'silent')
  const waysOut = `it goes on once that is repaired; otherwise run "${stop.command}" or "${widen.command}"`
  // A member that answers has its own failure to show, and is not to be revoked. Only signers can ask it.
  const repair = memberRemedies(subject, silent) ?? []
  const inspect =
    silent.length > 0 || subject.isLocal ? [] : (memberRemedies(subject, members) ?? []).slice(0, 1)
  return {
    kind: 'canary',
    severity: silent.length === members.length ? 'warning' : 'critical',
    release,
    text: `the rollout is blocked: since this canary started ${label}, its group has lost ${lost}; ${waysOut}`,
    figure: { value: Math.round(forMs / SECOND), unit: 'seconds' },
    remedies: [...repair, stop, widen, ...inspect]
  }
}

/**
 * Chooses the one server of a channel that runs a process. A server that knows of no holder claims
 * the process, asks all nodes for their status, and becomes the holder unless an answer names a
 * holder or an earlier claimant. The holder then stays for as long as it is heard from. There is no
 * quorum, so each side of a partition elects a holder, and one of them yields when they meet.
 */
import { HOUR, MINUTE, SECOND } from '../base/units.ts'
import type { Role } from '../records/process-status.ts'

export const heartbeatMs = 20 * SECOND
/** A status of this age no longer shows that its node is alive. */
export const staleMs = MINUTE
/** How long a silent holder is asked for its status before it is replaced. */
const suspicionMs = 45 * SECOND
/** Exceeds twice the time that a status needs to reach another node. */
const claimMs = 10 * SECOND
const pollIntervalMs = 15 * SECOND
/** A holder that is not renewed stops the process after this time, before another can start it. */
export const leaseMs = 40 * SECOND
/** A node without peers cannot tell whether it is alone, and waits for them this long. */
const aloneMs = 90 * SECOND
/** The status of a lost holder stays in the table for days. */
const forgottenMs = HOUR

/** All times are steady. */
export interface Election {
  readonly role: Role
  readonly sinceMs: number
  /** Since when no other server is known to hold or claim the process; null while one is. */
  readonly vacantMs: number | null
  readonly polledMs: number
  readonly updatedMs: number
}

/** Another server of the channel, by its latest status. */
export interface Rival {
  readonly role: Role
  readonly ageMs: number
  /** It wins a tie with this server. */
  readonly isAhead: boolean
}

export interface ElectionInput {
  readonly nowMs: number
  /** Whether this server could run the process now. */
  readonly isEligible: boolean
  /** For how long this node has had peers, or for how long it has had none. */
  readonly network: { readonly hasPeers: boolean; readonly forMs: number }
  readonly rivals: readonly Rival[]
}

export interface ElectionStep {
  readonly election: Election
  /** Whether to ask all nodes for their status. */
  readonly polls: boolean
}

export function newElection(role: Role, nowMs: number): Election {
  return { role, sinceMs: nowMs, vacantMs: null, polledMs: -Infinity, updatedMs: nowMs }
}

export function advanceElection(before: Election, input: ElectionInput): ElectionStep {
  const { nowMs, rivals } = input
  const active = rivals.filter(({ role, ageMs }) => role !== 'standby' && ageMs < forgottenMs)
  const live = active.filter(({ ageMs }) => ageMs < staleMs)
  const vacantMs = live.length > 0 || before.role === 'holding' ? null : (before.vacantMs ?? nowMs)
  const isSuspecting = vacantMs !== null && active.length > 0 && nowMs - vacantMs < suspicionMs
  const role = nextRole(before, input, { live, isSuspecting })
  const isNew = role !== before.role
  const polls =
    (isNew && role === 'claiming') || (isSuspecting && nowMs - before.polledMs >= pollIntervalMs)
  const sinceMs = isNew ? nowMs : before.sinceMs
  const polledMs = polls ? nowMs : before.polledMs
  return { election: { role, sinceMs, vacantMs, polledMs, updatedMs: nowMs }, polls }
}

function nextRole(
  { role, sinceMs, updatedMs }: Election,
  { nowMs, isEligible, network }: ElectionInput,
  { live, isSuspecting }: { readonly live: readonly Rival[]; readonly isSuspecting: boolean }
): Role {
  // After a pause, such as a suspended machine, another server may have taken over.
  if (!isEligible || nowMs - updatedMs >= leaseMs) return 'standby'
  const holders = live.filter((rival) => rival.role === 'holding')
  if (role === 'holding') return holders.some(({ isAhead }) => isAhead) ? 'standby' : role
  if (role === 'claiming') {
    if (holders.length > 0 || live.some(({ isAhead }) => isAhead)) return 'standby'
    return nowMs - sinceMs >= claimMs ? 'holding' : role
  }
  const isInformed = network.forMs >= (network.hasPeers ? claimMs : aloneMs)
  return live.length === 0 && !isSuspecting && isInformed ? 'claiming' : role
}

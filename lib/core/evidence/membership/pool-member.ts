/**
 * What a node's invite and certificate say about how its reports and votes count, and how late it upgrades.
 */

import type { VerifiedMember } from '../../trust/membership.ts'

export interface PoolMember {
  readonly issuedMs: number
  /** The `operator` label. An invite without one counts as its own operator. */
  readonly operator: string
  /** Stages of delay for the node's tier: 0 leaf, 1 normal, 2 critical. */
  readonly lag: 0 | 1 | 2
  /** Weight in votes and era decisions, from the invite. Default: 1. */
  readonly weight?: number
  /** Whether the invite grants a vote. Default: false. */
  readonly mayVote?: boolean
  /** The invite's labels. */
  readonly labels?: Readonly<Record<string, string>>
}

/** What any key gets in an open network, which has no invites. */
export const openMember: PoolMember = { issuedMs: 0, operator: '', lag: 0, mayVote: true }

/** Derives a member's attributes from its invite and certificate. */
export function toPoolMember({ invite, certificate }: VerifiedMember): PoolMember {
  const label = (name: string) => invite.labels.find((entry) => entry.name === name)?.value
  const tier = label('tier')
  return {
    issuedMs: certificate.issuedMs,
    operator: label('operator') ?? `invite ${invite.invite.join('.')}`,
    lag: tier === 'critical' ? 2 : tier === 'normal' ? 1 : 0,
    weight: invite.weight,
    mayVote: (invite.rights & 1) === 1,
    labels: Object.fromEntries(invite.labels.map(({ name, value }) => [name, value]))
  }
}

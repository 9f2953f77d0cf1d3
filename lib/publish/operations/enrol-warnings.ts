import { escapeText } from '../../base/format-text.ts'
import { ROLE } from '../../records/authority/roles.ts'
import type { Trust } from '../../records/authority/trust.ts'
import { hasKey } from '../../trust/state/quorum.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { lapsingRevokes } from '../drafts/revoke.ts'
import type { Operation } from '../operation.ts'

/** Warns that removing an enrol key ends both its invites and its revocations. */
export function warnOfEnrolChanges({ out }: Operation, trustState: TrustState, next: Trust): void {
  const members = trustState.trust?.body.roles.find(({ role }) => role === ROLE.enrol)?.members
  const removed = (members ?? []).filter(({ key }) => !hasKey(next, 'enrol', key))
  if (removed.length > 0 && next.access === 'members') {
    const labels = removed.map(({ label }) => escapeText(label)).join(', ')
    out.warn(`machines invited by ${labels} are disconnected until they join with a new invite`)
  }
  const lapsing = lapsingRevokes(trustState, next)
  if (lapsing.length === 0) return
  out.warn(
    `revocations end with the key that signed them; to keep them, run: ota-publish revoke ${lapsing.join(' ')} --key OTHER`
  )
}

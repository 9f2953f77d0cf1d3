/** Keeps the verdicts on variables when the servers that reported them are revoked. */
import { encodeStatement } from '../../../core/records/authority/statement.ts'
import { countSigners, hasQuorum } from '../../../core/trust/state/quorum.ts'
import { currentTrust } from '../../../publisher/drafts/control.ts'
import { signDraft } from '../../../publisher/drafts/sign.ts'
import { loadStoredEvidence } from '../../../publisher/home/stored-evidence.ts'
import type { SigningKey } from '../../../publisher/keys/key-store.ts'
import type { PublisherHome } from '../../../publisher/trust-store.ts'
import { draftConfirmations } from '../../../publisher/variables/draft-confirmation.ts'

/**
 * Stores a confirmation for each channel that needs one; the revocation then carries them to the
 * peers. A key without the release quorum stores none, and the remaining servers repeat the verdicts.
 */
export async function confirmVerdicts(
  { publisher, authority }: PublisherHome,
  key: SigningKey
): Promise<void> {
  const { trustState } = authority
  const trust = currentTrust(trustState).body
  if (!hasQuorum(countSigners(trust, 'release', { signers: [key.key] }))) return
  const { trials } = await loadStoredEvidence(publisher, authority)
  for (const draft of draftConfirmations({ trustState, trials, nowMs: publisher.clock.wallMs() })) {
    const entries = [await signDraft(publisher, draft, { key, trust })]
    await authority.intake(encodeStatement({ ...draft.statement, entries }), 'commit')
  }
}

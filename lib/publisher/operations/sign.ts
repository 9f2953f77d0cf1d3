/** Signs a draft (a statement that still needs signatures) with the keys in this publisher's folder. */
import type { PublisherContext } from '../context.ts'
import type { Draft } from '../drafts/request.ts'
import type { KeyInfo } from '../keys/key-codec.ts'
import { wipeKey, type SigningKey } from '../keys/key-store.ts'
import { isNamedDrawSigner, signDraft } from '../drafts/sign.ts'
import { effectiveTrust, referencedTrust } from '../drafts/draft-trust.ts'
import { openAuthority } from '../trust-store.ts'
import type { Entry } from '../../core/records/authority/statement.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'

export interface LoadedDraft {
  readonly publisher: PublisherContext
  readonly trustState: TrustState | null
  readonly draft: Draft
  /** Null if the trust is unknown. */
  readonly trust: Trust | null
  /** The trust the draft references, used to validate draws. */
  readonly named: Trust | null
}

/** Finds the trusts that decide who may sign a draft. `known` saves reading the home again. */
export async function loadTrusts(
  publisher: PublisherContext,
  draft: Draft,
  known?: TrustState | null
): Promise<LoadedDraft> {
  const trustState = known ?? (await openAuthority(publisher))?.trustState ?? null
  const trust = await effectiveTrust(publisher, draft, trustState)
  const named = await referencedTrust(publisher, draft, trustState)
  return { publisher, trustState, draft, trust, named }
}

/** Opens a key, signs and wipes it. `open` is told whether the draw secret is needed. */
export async function signWithKey(
  { publisher, draft, named }: LoadedDraft,
  info: KeyInfo,
  open: (draws: boolean) => Promise<SigningKey>
): Promise<Entry> {
  const key = await open(isNamedDrawSigner(draft, info.key))
  try {
    return await signDraft(publisher, draft, { key, trust: named })
  } finally {
    wipeKey(key)
  }
}

/** Lets a repeated command keep its earlier draft: a statement that is still collecting signatures. */
import type { Bytes } from '../../../core/base/bytes.ts'
import { findContinued, intentOf } from '../../../publisher/cosigning/stored-requests.ts'
import { currentTrust } from '../../../publisher/drafts/control.ts'
import { draftName, type Draft } from '../../../publisher/drafts/request.ts'
import type { PublisherHome } from '../../../publisher/trust-store.ts'
import type { CommandContext } from '../../shared/program.ts'

/** A draft that a repeated command can find again. */
export interface RepeatableDraft extends Draft {
  readonly origin?: { readonly intent: string; readonly trustId: Bytes }
}

/**
 * Returns the draft of an earlier run of this command, with its signatures, if either run has
 * `--ask`. Otherwise returns `fresh`. `stable` is as for `intentOf`.
 */
export async function continueDraft(
  { flags, out }: CommandContext,
  { publisher, authority: { trustState } }: PublisherHome,
  fresh: Draft,
  stable?: object
): Promise<RepeatableDraft> {
  const intent = intentOf(trustState, fresh, stable)
  const origin = { intent, trustId: currentTrust(trustState).id }
  const stored = flags.has('again') ? null : await findContinued(publisher, trustState, intent)
  if (stored === null || !(stored.isAsked || flags.has('ask'))) return { ...fresh, origin }
  out.note(`continuing ${draftName(stored.request.draft)}`)
  return { ...stored.request.draft, origin }
}

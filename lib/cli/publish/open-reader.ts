/** Opens the key with which a signer decrypts. */
import type { PublisherContext } from '../../publish/context.ts'
import { readerPairOf, selectReaderKey } from '../../publish/keys/reader-key.ts'
import type { Trust } from '../../records/authority/trust.ts'
import type { BoxPair } from '../../trust/private/box.ts'
import type { Flags } from '../shared/flags.ts'
import type { CommandContext } from '../shared/program.ts'
import { openKeyEarly } from './open-key.ts'

const opened = new WeakMap<Flags, Promise<BoxPair>>()

/** Asks for a passphrase or signature once per command. Throws `NO_KEY` without a suitable key. */
export function openReaderKey(
  context: CommandContext,
  publisher: PublisherContext,
  trust: Trust
): Promise<BoxPair> {
  const pair = opened.get(context.flags) ?? open(context, publisher, trust)
  opened.set(context.flags, pair)
  return pair
}

async function open(
  context: CommandContext,
  publisher: PublisherContext,
  trust: Trust
): Promise<BoxPair> {
  const { flags } = context
  const wanted = { label: flags.text('key'), isExternal: flags.has('sign-with') }
  const chosen = await selectReaderKey(publisher, trust, wanted)
  return await readerPairOf(trust, await openKeyEarly(context, publisher, chosen))
}

/** Opens the key with which a signer decrypts. */
import { isOtaError, attempt, orNull } from '../../core/base/errors.ts'
import type { PublisherContext } from '../../publisher/context.ts'
import { readerPairOf, selectReaderKey, type SigningKey } from '../../publisher/keys/key-store.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import type { BoxPair } from '../../core/trust/private/box.ts'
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
  return opened.getOrInsertComputed(context.flags, () => open(context, publisher, trust))
}

/** Keeps the reader key of a key that is open for signing, if it has one and none is open yet. */
export async function keepReaderKey(
  { flags, out }: CommandContext,
  trust: Trust,
  key: SigningKey
): Promise<void> {
  if (opened.has(flags)) return
  const pair = await attempt(() => readerPairOf(trust, key))
  if (isOtaError(pair)) out.detail(`no reader key: ${pair.message}`)
  else opened.set(flags, Promise.resolve(pair))
}

/** The key that the command has already opened, or null. It asks for nothing. */
export async function openedReaderKey({ flags }: CommandContext): Promise<BoxPair | null> {
  // The step that tried to open it has dealt with any error.
  return await orNull(async () => (await opened.get(flags)) ?? null)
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

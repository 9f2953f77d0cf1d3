/** Applies the network addresses that an invite carries. */
import { addressesOf, type InviteAddresses } from '../../core/records/authority/invite-addresses.ts'
import { decodeInviteFile } from '../../core/records/signer-exchange.ts'
import { tryDecodeZ32 } from '../../core/trust/z32.ts'
import { orNull } from '../../core/base/errors.ts'

/** Defaults for the settings that a node's owner has not made. */
export interface InviteDefaults extends InviteAddresses {
  readonly host: string | null
}

/** A network that exists only on loopback keeps its nodes there. */
export function inviteDefaults({ peers, bootstrap }: InviteAddresses): InviteDefaults {
  const all = [...peers, ...(bootstrap ?? [])]
  const isLocal =
    bootstrap !== null &&
    all.length > 0 &&
    all.every((text) => /^(?:tcp:\/\/)?(?:127\.|localhost:|\[::1\]:)/.test(text))
  return { peers, bootstrap, host: isLocal ? '127.0.0.1' : null }
}

/** Returns null for invalid text too: a member no longer depends on its invite. */
export function addressesInInvite(text: string): InviteAddresses | null {
  const bytes = tryDecodeZ32(text)
  return bytes && orNull(() => addressesOf(decodeInviteFile(bytes).invite))
}

import type { Disk } from '../base/ports.ts'
import { readLineFile } from './z32-file.ts'
import { decodeInviteFile, type InviteFile } from '../records/signer-exchange.ts'
import type { Join } from './join-string.ts'

/** Reads an invite file. Throws `USAGE` if it is missing and `NOT_CANONICAL` if malformed. */
export async function readInvite(disk: Disk, path: string): Promise<InviteFile> {
  return decodeInviteFile(await readLineFile(disk, path))
}

/** Returns the network and checkpoint embedded in an invite. */
export function joinOfInvite({ invite, join: { version, trustId } }: InviteFile): Join {
  return { network: invite.network, checkpoint: { version, id: trustId } }
}

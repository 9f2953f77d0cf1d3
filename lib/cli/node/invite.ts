import type { Disk } from '../../base/ports.ts'
import { readLineFile } from '../../publish/papers/line.ts'
import { decodeInviteFile, type InviteFile } from '../../records/people.ts'
import type { Join } from '../../trust/join.ts'

/** Reads an invite file; throws `USAGE` if there is none, `NOT_CANONICAL` for another file. */
export async function readInvite(disk: Disk, path: string): Promise<InviteFile> {
  return decodeInviteFile(await readLineFile(disk, path))
}

/** The join string that an invite carries. */
export function joinOfInvite({ invite, join: { version, trustId } }: InviteFile): Join {
  return { network: invite.network, checkpoint: { version, id: trustId } }
}

/** Reads and checks the join string or invite that `join` and `setup` take. */
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { equal } from '../../core/base/bytes.ts'
import { isOtaError, OtaError, attempt } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import { readMembership } from '../../daemon/identity/key-backup.ts'
import { readHomeNetwork } from '../../net/offline/read-trust-state.ts'
import { joinOfInvite, readInvite } from '../../core/trust/z32-file.ts'
import type { InviteFile } from '../../core/records/signer-exchange.ts'
import { parseJoin, type Join } from '../../core/trust/join-string.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import { shellJoin } from '../../core/base/shell.ts'
import type { Output } from '../shared/output.ts'

export interface JoinRequest {
  readonly requested: Join
  readonly invite: { readonly file: InviteFile; readonly path: string } | null
  readonly slot: number | null
}

/** `argument` is an invite file or a join string; the latter may come with `inviteFlag`. */
export async function readJoinRequest(
  disk: Disk,
  argument: string,
  { inviteFlag, slot }: { readonly inviteFlag: string | null; readonly slot: number | null }
): Promise<JoinRequest> {
  const isFile = existsSync(argument)
  if (isFile && inviteFlag !== null) {
    throw new OtaError('USAGE', 'an invite file is given twice', {
      hint: 'pass the file alone, or a join string and --invite FILE'
    })
  }
  const path = isFile ? resolve(argument) : inviteFlag === null ? null : resolve(inviteFlag)
  if (path === null) {
    const requested = parseJoinArgument(argument)
    if (slot === null) return { requested, invite: null, slot }
    throw new OtaError('USAGE', '--slot needs an invite', {
      hint: 'pass the invite file in place of the join string, or with --invite FILE'
    })
  }
  const file = await readInvite(disk, path)
  const inviteJoin = joinOfInvite(file)
  const requested = isFile ? inviteJoin : parseJoin(argument)
  if (equal(requested.network, inviteJoin.network))
    return { requested, invite: { file, path }, slot }
  const text = `${path} is an invite for network ${toShortZ32(inviteJoin.network)}`
  throw new OtaError('WRONG_NETWORK', text, {
    hint: `ask for an invite for network ${toShortZ32(requested.network)}`
  })
}

/** The argument may also be a mistyped file name, so the error mentions both. */
function parseJoinArgument(argument: string): Join {
  const parsed = attempt(() => parseJoin(argument), 'USAGE')
  if (!isOtaError(parsed)) return parsed
  throw new OtaError('USAGE', `"${argument}" is neither a file nor a join string`, {
    hint: 'ota-publish invite writes an invite; ota-publish join prints the join string',
    cause: parsed
  })
}

/**
 * A home keeps its network and the slot that it claimed, so a request for others is refused.
 * Returns whether the home is enrolled with another invite than the requested one.
 */
export async function checkHomeAccepts(
  { disk, out }: { readonly disk: Disk; readonly out: Output },
  home: string,
  { requested, invite, slot }: JoinRequest
): Promise<boolean> {
  const own = (await readMembership(disk, home))?.certificate
  const network = (await readHomeNetwork(disk, home)) ?? own?.network ?? requested.network
  if (!equal(network, requested.network)) {
    throw new OtaError('CONFIG_INVALID', `this home belongs to network ${toShortZ32(network)}`, {
      hint: 'use a separate home for each network: --home DIR'
    })
  }
  if (own === undefined || invite === null) return false
  const isOther = !equal(own.invite, invite.file.invite.invite)
  const claim = ['--invite', invite.path, ...(slot === null ? [] : ['--slot', String(slot)])]
  const reset = `ota-node reset-identity ${shellJoin(['--home', home, ...claim])}`
  const held = `this home already has keys and a membership for slot ${own.slot}`
  if (slot !== null && slot !== own.slot) {
    throw new OtaError('CONFIG_INVALID', held, {
      hint: `if it is a copy of another node, stop it, run: ${reset}; then repeat this command`
    })
  }
  if (isOther) out.warn(`${held} of another invite; to change it, stop the node and run: ${reset}`)
  return isOther
}

import { OtaError } from '../../base/errors.ts'
import { actorFor } from '../../publish/acts/actor.ts'
import type { Desk } from '../../publish/desk.ts'
import type { KeyInfo } from '../../publish/papers/key-codec.ts'
import type { SigningKey } from '../../publish/papers/keyfile.ts'
import type { RoleName } from '../../records/authority/roles.ts'
import type { Trust } from '../../records/authority/trust.ts'
import type { Context } from '../frame/program.ts'
import { Passphrases, openKey } from './signer.ts'

/** The key that acts alone in a role: the one of `--key`, else the only one here that may. */
export async function actorOf(
  { flags }: Context,
  desk: Desk,
  trust: Trust,
  role: RoleName
): Promise<KeyInfo> {
  return await actorFor(desk, trust, { role, label: flags.text('key') })
}

/** Asks before something is signed; `USAGE` when the answer is no. */
export async function demandYes({ confirm }: Context, question: string): Promise<void> {
  if (!(await confirm(question))) throw new OtaError('USAGE', 'nothing was signed')
}

/** `--alone`, or how many other peers must hold it before the command ends. */
export function waitOf({ flags }: Context, usual: number): 'alone' | number {
  const seeds = flags.count('seeds', 1, 64)
  if (!flags.has('alone')) return seeds ?? usual
  if (seeds === null) return 'alone'
  throw new OtaError('USAGE', '--alone and --seeds exclude each other')
}

/** That key, ready to sign. The caller wipes it. */
export async function openActor(context: Context, desk: Desk, actor: KeyInfo): Promise<SigningKey> {
  const passphrases = new Passphrases(context)
  try {
    return await openKey(context, desk, actor, { passphrases, draws: false })
  } finally {
    passphrases.wipe()
  }
}

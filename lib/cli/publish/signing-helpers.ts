/** Key selection, confirmation and wait flags shared by commands that sign. */
import { OtaError } from '../../core/base/errors.ts'
import { selectKeyForRole } from '../../publisher/keys/select-key.ts'
import type { PublisherContext } from '../../publisher/context.ts'
import type { KeyInfo } from '../../publisher/keys/key-codec.ts'
import type { SigningKey } from '../../publisher/keys/key-store.ts'
import type { RoleName } from '../../core/records/authority/roles.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import type { CommandContext } from '../shared/program.ts'
import { Passphrases, openKey } from './open-key.ts'

/** Returns the key named by `--key`, or the only local key with the role. */
export async function selectRoleKey(
  { flags }: CommandContext,
  publisher: PublisherContext,
  trust: Trust,
  role: RoleName
): Promise<KeyInfo> {
  return await selectKeyForRole(publisher, trust, { role, label: flags.text('key') })
}

/** Asks for confirmation. Throws `USAGE` if the user declines. */
export async function confirmSigning({ confirm }: CommandContext, question: string): Promise<void> {
  if (!(await confirm(question))) throw new OtaError('USAGE', 'nothing was signed')
}

/** Returns `alone`, or the number of peers that must replicate the statement. */
export function readSeedCount({ flags }: CommandContext, fallback: number): 'alone' | number {
  const seeds = flags.count('seeds', 1, 64)
  if (!flags.has('alone')) return seeds ?? fallback
  if (seeds === null) return 'alone'
  throw new OtaError('USAGE', '--alone and --seeds are mutually exclusive')
}

/** The caller must wipe the returned key. */
export async function openRoleKey(
  context: CommandContext,
  publisher: PublisherContext,
  keyInfo: KeyInfo
): Promise<SigningKey> {
  const passphrases = new Passphrases(context)
  try {
    return await openKey(context, publisher, keyInfo, { passphrases, draws: false })
  } finally {
    passphrases.wipe()
  }
}

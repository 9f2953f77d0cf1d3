/** Opens the delegate keys with which a command takes part in open requests. */
import { attempt, isOtaError, OtaError } from '../../../core/base/errors.ts'
import type { RoleName } from '../../../core/records/authority/roles.ts'
import type { Trust } from '../../../core/records/authority/trust.ts'
import { authorRoles, cosignerRoles, type Delegate } from '../../../core/trust/delegation.ts'
import { hasKey } from '../../../core/trust/state/quorum.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import { ensureDelegate, readDelegate } from '../../../publisher/keys/delegate-key.ts'
import type { KeyInfo } from '../../../publisher/keys/key-codec.ts'
import { requireKeys } from '../../../publisher/keys/key-store.ts'
import type { CommandContext } from '../../shared/program.ts'
import { openKeyEarly } from '../open-key.ts'
import type { Draft } from '../../../publisher/drafts/request.ts'
import { isEligibleSigner } from '../../../publisher/drafts/sign.ts'

/** Throws `BAD_KEY` if signers would ignore this home's requests. */
export async function authorDelegate(
  context: CommandContext,
  publisher: PublisherContext,
  trust: Trust,
  draft: Draft
): Promise<Delegate> {
  const listed = withRole(
    await requireKeys(publisher, context.flags.text('key')),
    trust,
    authorRoles
  )
  const signing = listed.filter(({ key }) => isEligibleSigner(draft, trust, key))
  const keys = signing.length > 0 ? signing : listed
  for (const key of keys) {
    const stored = await readDelegate(publisher, key)
    if (stored !== null) return stored
  }
  const chosen = keys.find((key) => key.isExternal === context.flags.has('sign-with')) ?? keys[0]
  if (chosen !== undefined) return await createDelegate(context, publisher, chosen)
  throw new OtaError('BAD_KEY', `--ask needs a root or release key of trust ${trust.version}`, {
    hint: 'have a current signer run this command, or leave out --ask to write a request file'
  })
}

/** One for each local key. A key that the trust does not list may be one that a request adds. */
export async function signerDelegates(
  context: CommandContext,
  publisher: PublisherContext,
  trust: Trust
): Promise<readonly Delegate[]> {
  const keys = await requireKeys(publisher, context.flags.text('key'))
  const listed = withRole(keys, trust, cosignerRoles)
  const delegates: Delegate[] = []
  const failures: OtaError[] = []
  for (const key of keys) {
    const stored = await readDelegate(publisher, key)
    if (stored === null && listed.length > 0 && !listed.includes(key)) continue
    if (stored === null)
      context.out.note(`key "${key.label}" is opened once, so that this home can look for requests`)
    const delegate = stored ?? (await attempt(() => createDelegate(context, publisher, key)))
    if (isOtaError(delegate)) failures.push(delegate)
    else delegates.push(delegate)
  }
  if (delegates.length === 0 && failures[0] !== undefined) throw failures[0]
  for (const { message } of failures) context.out.warn(`requests may be missing: ${message}`)
  return delegates
}

async function createDelegate(
  context: CommandContext,
  publisher: PublisherContext,
  info: KeyInfo
): Promise<Delegate> {
  return await ensureDelegate(publisher, await openKeyEarly(context, publisher, info))
}

function withRole(
  keys: readonly KeyInfo[],
  trust: Trust,
  roles: readonly RoleName[]
): readonly KeyInfo[] {
  return keys.filter(({ key }) => roles.some((role) => hasKey(trust, role, key)))
}

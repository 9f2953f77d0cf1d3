/** Key selection, checks, confirmation and wait flags shared by commands that sign. */
import { OtaError } from '../../core/base/errors.ts'
import type { PublisherContext } from '../../publisher/context.ts'
import type { KeyInfo } from '../../publisher/keys/key-codec.ts'
import { requireKeys, type SigningKey } from '../../publisher/keys/key-store.ts'
import { equal } from '../../core/base/bytes.ts'
import type { RoleName } from '../../core/records/authority/roles.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import { roleMembers } from '../../core/trust/state/quorum.ts'
import type { CommandContext } from '../shared/program.ts'
import { Passphrases, openKey } from './open-key.ts'
import { draftName, type Draft } from '../../publisher/drafts/request.ts'
import { isPrivate, listedReaderKey } from '../../core/records/authority/privacy.ts'
import { warnOfExpiry } from '../../publisher/home/trust-renewal.ts'
import type { LoadedDraft } from '../../publisher/operations/sign.ts'

const ROLE_ACTIONS: Readonly<Partial<Record<RoleName, string>>> = {
  brake: 'brake',
  beacon: 'be a beacon',
  build: 'attest',
  enrol: 'invite'
}

export const askHint = 'to collect the signatures without files, repeat this command with --ask'

/** The command that publishes a request file. Every hint names the same one. */
export function publishCommand({ body }: Draft): string {
  return body.tag === 'release' ? 'ota-publish release' : 'ota-publish commit'
}

/** Asks for confirmation. Throws `USAGE` if the user declines. */
export async function confirmSigning({ confirm }: CommandContext, question: string): Promise<void> {
  if (!(await confirm(question))) throw new OtaError('USAGE', 'nothing was signed')
}

/** Returns `alone`, or the number of peers that must replicate the statement. */
export function readSeedCount({ flags }: CommandContext, fallback: number): 'alone' | number {
  const seeds = flags.isGiven('seeds') ? flags.count('seeds', 1, 64) : null
  if (!flags.isGiven('alone')) return seeds ?? fallback
  if (flags.isGiven('ask')) throw new OtaError('USAGE', '--alone and --ask are mutually exclusive')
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

/**
 * Selects the local key for a single-signature action: that of `--key`, or the only one with the
 * role. Needs no passphrase. Throws `USAGE` if the key is missing or ambiguous, and `BAD_KEY` if it
 * lacks the role.
 */
export async function selectRoleKey(
  { flags }: CommandContext,
  publisher: PublisherContext,
  trust: Trust,
  role: RoleName
): Promise<KeyInfo> {
  const label = flags.text('key')
  const candidates = await requireKeys(publisher, label)
  const members = roleMembers(trust, role)
  const eligible = candidates.filter(({ key }) => members.some((member) => equal(member.key, key)))
  const [first] = eligible
  if (first !== undefined && eligible.length === 1) return first
  if (first === undefined) {
    const action = ROLE_ACTIONS[role] ?? `act as ${role}`
    const message =
      label === null ? `no local key may ${action}` : `key "${label}" may not ${action}`
    const card = role === 'build' ? 'ORGANISATION=CARD' : 'CARD'
    const memberLabels = members.map((member) => member.label).join(', ')
    throw new OtaError('BAD_KEY', message, {
      hint:
        memberLabels === ''
          ? `trust ${trust.version} has no role ${role}: add it with ota-publish trust propose --add ${role}=${card}`
          : `role ${role} of trust ${trust.version} is ${memberLabels}`
    })
  }
  const labels = eligible.map((key) => key.label).join(', ')
  throw new OtaError('USAGE', `${eligible.length} local keys have role ${role}: ${labels}`, {
    hint: 'select one with --key LABEL'
  })
}

/** What `sign` checks between the review and its question. */
export async function checkBeforeSigning(
  context: CommandContext,
  loaded: LoadedDraft,
  keys: readonly KeyInfo[]
): Promise<void> {
  const { publisher, draft, trustState } = loaded
  await compareOwnValues(context, loaded)
  if (trustState !== null && draft.body.tag !== 'trust')
    warnOfExpiry(context, publisher, trustState)
  warnOfUnlistedReaders(context, draft, keys)
}

/** The review cannot show values, so a signer compares them with a copy of their own. */
async function compareOwnValues(context: CommandContext, loaded: LoadedDraft): Promise<void> {
  const [path, { body }] = [context.flags.text('values'), loaded.draft]
  if (path === null) return
  if (body.tag !== 'variables')
    throw new OtaError(
      'USAGE',
      `--values applies only to a change of variables, not to ${draftName(loaded.draft)}`
    )
  await (await import('./variables/review.ts')).compareValues(context, loaded, body.variables, path)
}

function warnOfUnlistedReaders(
  { out }: CommandContext,
  { body }: Draft,
  keys: readonly KeyInfo[]
): void {
  if (body.tag !== 'trust' || !isPrivate(body.trust)) return
  for (const { label, key, isExternal } of keys) {
    if (!isExternal || listedReaderKey(body.trust, key) !== null) continue
    out.warn(`"${label}" will be unable to decrypt: draft the trust with its card from "keys card"`)
  }
}

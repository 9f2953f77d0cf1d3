import { equal } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import type { RoleName } from '../../records/authority/roles.ts'
import type { Trust } from '../../records/authority/trust.ts'
import { roleMembers } from '../../trust/state/quorum.ts'
import type { PublisherContext } from '../context.ts'
import type { KeyInfo } from './key-codec.ts'
import { listKeys } from './key-store.ts'

const ROLE_ACTIONS: Readonly<Partial<Record<RoleName, string>>> = {
  brake: 'brake',
  beacon: 'be a beacon',
  build: 'attest',
  enrol: 'invite'
}

/**
 * Selects the local key for a single-signature action: the named key, or the only one with the
 * role. Needs no passphrase. Throws `USAGE` if the key is missing or ambiguous, and `BAD_KEY` if it
 * lacks the role.
 */
export async function selectKeyForRole(
  publisher: PublisherContext,
  trust: Trust,
  { role, label }: { readonly role: RoleName; readonly label: string | null }
): Promise<KeyInfo> {
  const local = await listKeys(publisher)
  const named = label === null ? local : local.filter((key) => key.label === label)
  if (named.length === 0) {
    const what = label === null ? 'there is no key here' : `there is no key "${label}"`
    throw new OtaError('USAGE', what, { hint: 'see: ota-publish keys list' })
  }
  const members = roleMembers(trust, role)
  const eligible = named.filter(({ key }) => members.some((member) => equal(member.key, key)))
  const [first] = eligible
  if (first !== undefined && eligible.length === 1) return first
  if (first === undefined) {
    const action = ROLE_ACTIONS[role] ?? `act as ${role}`
    const sentence =
      label === null ? `no key here may ${action}` : `key "${label}" may not ${action}`
    const memberLabels = members.map((member) => member.label).join(', ')
    throw new OtaError('BAD_KEY', sentence, {
      hint:
        memberLabels === ''
          ? `trust ${trust.version} has no role ${role}: the signers give it with ${addRoleCommand(role)}`
          : `role ${role} of trust ${trust.version} is ${memberLabels}`
    })
  }
  const labels = eligible.map((key) => key.label).join(', ')
  throw new OtaError('USAGE', `${eligible.length} keys here have role ${role}: ${labels}`, {
    hint: 'name one with --key LABEL'
  })
}

function addRoleCommand(role: RoleName): string {
  const who = role === 'build' ? 'ORGANISATION=CARD' : 'CARD'
  return `ota-publish trust propose --add ${role}=${who}`
}

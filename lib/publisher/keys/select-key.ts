import { equal } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { RoleName } from '../../core/records/authority/roles.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import { roleMembers } from '../../core/trust/state/quorum.ts'
import type { PublisherContext } from '../context.ts'
import type { KeyInfo } from './key-codec.ts'
import { requireKeys } from './key-store.ts'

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
  const candidates = await requireKeys(publisher, label)
  const members = roleMembers(trust, role)
  const eligible = candidates.filter(({ key }) => members.some((member) => equal(member.key, key)))
  const [first] = eligible
  if (first !== undefined && eligible.length === 1) return first
  if (first === undefined) {
    const action = ROLE_ACTIONS[role] ?? `act as ${role}`
    const message =
      label === null ? `no local key may ${action}` : `key "${label}" may not ${action}`
    const memberLabels = members.map((member) => member.label).join(', ')
    throw new OtaError('BAD_KEY', message, {
      hint:
        memberLabels === ''
          ? `trust ${trust.version} has no role ${role}: add it with ${addRoleCommand(role)}`
          : `role ${role} of trust ${trust.version} is ${memberLabels}`
    })
  }
  const labels = eligible.map((key) => key.label).join(', ')
  throw new OtaError('USAGE', `${eligible.length} local keys have role ${role}: ${labels}`, {
    hint: 'select one with --key LABEL'
  })
}

function addRoleCommand(role: RoleName): string {
  const placeholder = role === 'build' ? 'ORGANISATION=CARD' : 'CARD'
  return `ota-publish trust propose --add ${role}=${placeholder}`
}

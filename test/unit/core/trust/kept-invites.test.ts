/** The formats that keep invites across a rotation. See spec/formats.md. */
import test from 'brittle'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { keepInvites } from '../../../../lib/publisher/drafts/trust-rotation.ts'
import { withRotatedKeys } from '../../../../lib/core/records/authority/trust-extensions.ts'
import { withIssueVersions } from '../../../../lib/core/records/authority/key-record.ts'
import { revokedClaimsExtension } from '../../../../lib/core/records/authority/revoked-claims.ts'
import { decodeTrust, encodeTrust } from '../../../../lib/core/records/authority/trust.ts'
import type { Ext } from '../../../../lib/core/records/codec/collections.ts'
import { isInviteOf } from '../../../../lib/core/trust/revocations.ts'
import { trustStateWith } from '../../../support/core/role-evidence.ts'
import { foundNetwork, idOf, keyOf, makeTrust } from '../../../support/core/statements.ts'

const shown = (ext: readonly Ext[]) => ext.map(({ tag, bytes }) => [tag, toHex(bytes)])

test('kept invites, revoked claims and trust versions match their test vectors', (t) => {
  const [enrol, invite, node] = [1, 2, 3].map((n) => new Uint8Array(32).fill(n)) as [
    Bytes,
    Bytes,
    Bytes
  ]
  const claims = [{ invite, slot: 5, node }]
  const claimsHex = `01${'02'.repeat(32)}0500${'03'.repeat(32)}`
  t.alike(shown(revokedClaimsExtension(claims)), [[130, claimsHex]])
  const rotated = [{ enrol, isPlanned: true, invites: [{ invite, revoked: [7], claims }] }]
  t.alike(shown(withRotatedKeys(makeTrust(), rotated)!.ext), [
    [144, `01${'01'.repeat(32)}0101${'02'.repeat(32)}010700${claimsHex}`]
  ])
  const entry = { invite, enrol, slots: 1, revoked: [], boxes: [] }
  const empty = { group: node, sender: node, earlier: node, signers: [], enrollers: [] }
  const { enrollers } = withIssueVersions({ ...empty, invites: [entry, entry] }, [3, 0])
  t.alike(
    enrollers.map(({ reader, box }) => toHex(reader) + toHex(box)),
    [`${'00'.repeat(32)}0300000000000000`]
  )
})

test('a trust keeps as many invites as fit, and reads them back', (t) => {
  const network = foundNetwork()
  const invites = Array.from({ length: 400 }, (_, n) => ({ invite: idOf(n), enrol: null }))
  const next = makeTrust({ version: 2, roles: { enrol: { members: [5] } } })
  const trust = decodeTrust(
    encodeTrust(keepInvites(trustStateWith(network), next, { invites, isPlanned: false }))
  )
  const isKept = invites.map(({ invite }) => isInviteOf(trust, { invite, enrol: keyOf(4) }))
  t.alike([isKept.indexOf(false), isKept.lastIndexOf(true)], [360, 359])
  t.absent(isInviteOf(trust, { invite: idOf(0), enrol: keyOf(9) }), 'signed by another key')
})

/** What a trust lists of a removed key's revocations, and the revokes that repeat them. */
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { withKeptRevocations } from '../../../../lib/core/records/authority/trust-extensions.ts'
import type { Revoke } from '../../../../lib/core/records/authority/revoke.ts'
import { revokedClaimsExtension } from '../../../../lib/core/records/authority/revoked-claims.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import { admit } from '../../../../lib/core/trust/intake/admit.ts'
import { isMerged, mergedExtensions, toEntry } from '../../../../lib/core/trust/merged-revokes.ts'
import { findRevoke, revokedAtMs } from '../../../../lib/core/trust/revocations.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import * as kept from '../../../../lib/publisher/drafts/kept-revocations.ts'
import { trustStateWith } from '../../../support/core/role-evidence.ts'
import * as build from '../../../support/core/statements.ts'

const network = build.foundNetwork({ roles: { enrol: { members: [4, 5] } } })
const bare = build.makeTrust({ version: 2, roles: { enrol: { members: [5] } } })
const invites = Array.from({ length: 2_000 }, (_, n) => build.nodePair(n).key)
const draftOptions = { nowMs: build.testNowMs, inService: { completed: [], halted: [] } }

function including(start: TrustState, statements: readonly Statement[]): TrustState {
  return statements.reduce((state, statement) => {
    const verdict = admit(state, statement, build.testNowMs)
    if (verdict.tag !== 'admitted') throw new Error(`not admitted: ${verdict.tag}`)
    return verdict.trustState
  }, start)
}

function revoke(index: number, fields: Partial<Revoke> = {}): Statement {
  return build.signRevoke(network.id, build.makeRevoke(network.id, invites[index]!, fields))
}

function merged(from: number, to: number): Statement {
  const entries = invites.slice(from, to).map((invite) => toEntry(invite, 7))
  return revoke(from, { slots: [7], ext: mergedExtensions(entries) })
}

/** The revokes of the remaining key, as a node receives them. */
function repeats(state: TrustState, next = state.trust!.body): readonly Statement[] {
  return kept
    .draftRepeats(state, kept.unrepeated(state, next), draftOptions)
    .flatMap(({ body }) =>
      body.tag === 'revoke' ? build.signRevoke(network.id, body.revoke, [5]) : []
    )
}

function remove(state: TrustState): TrustState {
  return including(state, [
    build.signTrust(network.id, kept.keepRevocations(state, bare, []), [1, 2])
  ])
}

test('kept revocations match their test vector', (t) => {
  const [dropped, invite, node] = [1, 2, 3].map((n) => new Uint8Array(32).fill(n))
  const claims = [{ invite: invite!, slot: 5, node: node! }]
  const content = { dropped: [dropped!], entries: toEntry(invite!, 7), claims }
  const [part] = withKeptRevocations(build.makeTrust(), content)!.ext
  const hex = `01${'01'.repeat(32)}0a${'02'.repeat(8)}000701${'02'.repeat(32)}0500${'03'.repeat(32)}`
  t.alike([part!.tag, toHex(part!.bytes)], [165, hex])
})

test('invites, slots, claims and merged revokes are listed, and repeated from the list', (t) => {
  const claim = { invite: invites[2]!, slot: 1, node: invites[9]! }
  const withClaim = revoke(1, { slots: [3], ext: revokedClaimsExtension([claim]) })
  const removed = remove(including(trustStateWith(network), [revoke(0), withClaim, merged(10, 60)]))
  const revoked = [
    { invite: invites[0]!, slot: 9 },
    { invite: invites[1]!, slot: 3 },
    { invite: invites[59]!, slot: 7 },
    claim
  ]
  const valid = [
    { invite: invites[1]!, slot: 4 },
    { ...claim, node: invites[8]! }
  ]
  t.is(removed.revokes.length, 0)
  t.ok(revoked.every((subject) => revokedAtMs(removed, subject) !== null))
  const repeated = including(removed, repeats(removed))
  t.ok(revoked.every((subject) => findRevoke(repeated, subject) !== undefined))
  t.ok(valid.every((subject) => revokedAtMs(repeated, subject) === null))
  t.is(repeated.revokes.filter(({ body }) => isMerged(body)).length, 1, 'the others stay single')
  t.alike(repeats(repeated), [])
})

test('what a trust has no room for is kept by repeating it first', (t) => {
  const state = including(trustStateWith(network), [merged(0, 1_000), merged(1_000, 2_000)])
  const next = kept.keepRevocations(state, bare, [])
  const listed = kept.countOf(kept.listedIn(next))
  t.ok(listed > 750 && listed < 820, `${listed} are listed`)
  const after = including(state, [
    ...repeats(state, next),
    build.signTrust(network.id, next, [1, 2])
  ])
  t.ok(invites.every((invite) => findRevoke(after, { invite, slot: 7 }) !== undefined))
  t.ok(invites.every((invite) => revokedAtMs(after, { invite, slot: 6 }) === null))
})

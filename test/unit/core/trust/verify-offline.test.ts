/** Offline verification of statement files. */
import test from 'brittle'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import { emptyTrustState } from '../../../../lib/core/trust/state/derive-state.ts'
import {
  verifyOffline,
  type OfflineVerification
} from '../../../../lib/core/trust/intake/verify-offline.ts'
import {
  foundNetwork,
  headUnder,
  idOfStatement,
  makeControl,
  makeRelease,
  makeTrust,
  signControl,
  signed,
  signRelease,
  signTrust,
  unsigned,
  wire
} from '../../../support/core/statements.ts'
import { applyStatement } from '../../../support/core/role-evidence.ts'

// Releases need two of signers 1 to 3.
const network = foundNetwork()
const second = signTrust(network.id, makeTrust({ version: 2 }), [1, 2])
const release = makeRelease(network.id)
const bare = unsigned(network.id, { tag: 'release', release })

function after(...statements: readonly Statement[]): TrustState {
  return statements.reduce(applyStatement, emptyTrustState(network.id))
}

function summary({ code, have, need, signers }: OfflineVerification): string {
  return `${code ?? 'good'} ${have}/${need} ${signers.toSorted().join(' ')}`.trim()
}

test('the first trust is self-verifying and anchors other statements', (t) => {
  const result = verifyOffline(wire(network.first), null)
  t.is(summary(result), 'good 3/2 p1 p2 p3')
  t.is(result.tag, 'trust')
  t.alike(result.id, network.id)
  t.is(summary(verifyOffline(wire(signed(bare, [1, 3])), result.trustState)), 'good 2/2 p1 p3')
  const short = { ...network.first, entries: network.first.entries.slice(1) }
  t.is(verifyOffline(wire(short), null).code, 'BAD_TRUST', 'S94: a listed key is missing')
  t.is(verifyOffline(wire(second), null).code, 'TRUST_GAP', 'a later one proves nothing by itself')
  t.is(verifyOffline(wire(signed(bare, [1, 2])), null).code, 'TRUST_GAP')
})

test('only the signatures in the file count', (t) => {
  const trustState = after(network.first, second, signed(bare, [1, 2]))
  t.is(summary(verifyOffline(wire(signed(bare, [2, 3])), trustState)), 'good 2/2 p2 p3')
  t.is(summary(verifyOffline(wire(signed(bare, [1])), trustState)), 'THRESHOLD_NOT_MET 1/2 p1')
  t.is(summary(verifyOffline(wire(bare), trustState)), 'THRESHOLD_NOT_MET 0/2')
  t.is(summary(verifyOffline(wire(signed(bare, [66, 67])), trustState)), 'THRESHOLD_NOT_MET 0/2')
  const half = { ...second, entries: second.entries.slice(1) }
  t.is(verifyOffline(wire(half), trustState).code, 'THRESHOLD_NOT_MET', 'nor is a trust')
  t.is(verifyOffline(wire(second), trustState).code, null)
  const forged = { ...bare, entries: signed(unsignedTwin(), [1, 2]).entries }
  t.is(verifyOffline(wire(forged), trustState).code, 'BAD_SIGNATURE')
})

function unsignedTwin(): Statement {
  return unsigned(network.id, {
    tag: 'release',
    release: makeRelease(network.id, { notes: 'another' })
  })
}

test('offline verification uses the same error codes as admission', (t) => {
  const trustState = after(network.first, signed(bare, [1, 2]))
  const other = foundNetwork({ name: 'elsewhere' })
  const id = idOfStatement(bare)
  const cases: readonly (readonly [string, Uint8Array])[] = [
    ['NOT_CANONICAL', Uint8Array.of(1, 2, 3)],
    ['NOT_CANONICAL', wire(signed(bare, [1, 2])).subarray(0, 90)],
    ['BOOTSTRAP_MISMATCH', wire(other.first)],
    ['WRONG_NETWORK', wire(signRelease(other.id, makeRelease(other.id)))],
    ['WRONG_EPOCH', wire(signRelease(network.id, makeRelease(network.id, { epoch: 3 })))],
    [
      'TRUST_GAP',
      wire(signRelease(network.id, makeRelease(network.id, { head: headUnder(9, id) })))
    ],
    [
      'CONTROL_OUT_OF_BOUNDS',
      wire(signControl(network.id, makeControl(network.id, id, { action: 'widen', stage: 9 })))
    ],
    ['EQUIVOCATION', wire(signed(unsignedTwin(), [1, 2]))]
  ]
  for (const [code, bytes] of cases) t.is(verifyOffline(bytes, trustState).code, code)
})

test('S17 reports a trust fork', (t) => {
  const rival = signTrust(network.id, makeTrust({ version: 2, feeds: [] }), [1, 3])
  const trustState = after(network.first, second, rival)
  t.is(verifyOffline(wire(second), trustState).code, 'TRUST_FORK')
  t.is(verifyOffline(wire(rival), trustState).code, 'TRUST_FORK')
})

/** Verifies each file against the state built from all. Each pass can add another trust. */
function verifyAll(files: readonly Uint8Array[]): readonly OfflineVerification[] {
  const combined = [...files, ...files, ...files].reduce<TrustState | null>(
    (state, bytes) => verifyOffline(bytes, state).trustState ?? state,
    null
  )
  return files.map((bytes) => verifyOffline(bytes, combined))
}

test('a folder verifies regardless of file order', (t) => {
  const head = headUnder(2, idOfStatement(second))
  const under = signRelease(network.id, makeRelease(network.id, { head, seq: 2 }), [1, 2])
  const files = [under, signed(bare, [1]), second, network.first].map(wire)
  for (const order of [files, files.toReversed()]) {
    const codes = verifyAll(order).map(({ code }) => code)
    t.alike(order === files ? codes : codes.toReversed(), [null, 'THRESHOLD_NOT_MET', null, null])
  }
  const halves = [signed(bare, [1]), signed(bare, [2]), network.first].map(wire)
  t.alike(
    verifyAll(halves).map(({ code }) => code),
    ['THRESHOLD_NOT_MET', 'THRESHOLD_NOT_MET', null],
    'signatures in separate files are not merged'
  )
})

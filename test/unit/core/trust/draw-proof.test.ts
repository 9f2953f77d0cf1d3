import test from 'brittle'
import { equal } from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import { releaseSeed } from '../../../../lib/core/trust/state/release-draw.ts'
import {
  emptyTrustState,
  findStoredRelease
} from '../../../../lib/core/trust/state/derive-state.ts'
import { drawHash, deriveSeed } from '../../../../lib/core/trust/draw.ts'
import { drawProof } from '../../../../lib/core/trust/queries/draw-proof.ts'
import {
  drawEntry,
  foundNetwork,
  idOfStatement,
  keyOf,
  makeAnchor,
  makeRelease,
  makeTrust,
  signed,
  signRelease,
  signTrust,
  unsigned
} from '../../../support/core/statements.ts'
import { applyStatement } from '../../../support/core/role-evidence.ts'

// Signers 1 and 2 are draw signers. Releases need two of signers 1 to 3.
const anchors = [makeAnchor(1), makeAnchor(2)]
const network = foundNetwork({ roles: { draw: { members: [1, 2] } }, anchors })
const drawSigners = anchors
  .map(({ key }) => key)
  .toSorted((a, b) => (Buffer.compare(a, b) < 0 ? -1 : 1))
const release = makeRelease(network.id, { drawSigners, drawNumber: 5 })
const bare = unsigned(network.id, { tag: 'release', release })
const entries = [drawEntry(bare, 1, anchors[0]!, 5), drawEntry(bare, 2, anchors[1]!, 5)]
const drawn = { ...bare, entries }

function after(...statements: readonly Statement[]): TrustState {
  return statements.reduce(applyStatement, emptyTrustState(network.id))
}

test('a draw proof can be verified with hashes alone', (t) => {
  const trustState = after(network.first, drawn)
  const known = findStoredRelease(trustState, idOfStatement(bare))!
  const proof = drawProof(trustState, known)!
  t.alike(proof.seed, releaseSeed(known))
  t.alike(
    proof.named.map(({ key }) => key),
    drawSigners
  )
  t.alike(proof.named.map(({ label }) => label).toSorted(), ['p1', 'p2'])
  for (const { key, value, index, path, root } of proof.named) {
    t.is(index, 5)
    t.is(path.length, 12)
    let node = drawHash('draw-leaf', [key, index, value])
    for (const [level, sibling] of path.entries()) {
      const isRight = ((index >> level) & 1) === 1
      node = drawHash('draw-node', isRight ? [sibling, node] : [node, sibling])
    }
    t.alike(node, root)
    const anchor = anchors.find((item) => equal(item.key, key))!
    t.alike(root, anchor.root, 'the root that the trust lists')
  }
  t.alike(
    deriveSeed(
      known.id,
      proof.named.map(({ value }) => value)
    ),
    proof.seed
  )
})

test('a proof requires draw signers and all their values', (t) => {
  const plain = signRelease(network.id, makeRelease(network.id))
  const trustState = after(network.first, plain, signed(bare, [1, 2]))
  const known = findStoredRelease(trustState, idOfStatement(plain))!
  t.is(drawProof(trustState, known), null)
  t.alike(releaseSeed(known), deriveSeed(known.id, []))
  const waiting = findStoredRelease(trustState, idOfStatement(bare))!
  try {
    drawProof(trustState, waiting)
    t.fail('a value is missing')
  } catch (error) {
    t.ok(isOtaError(error, 'DRAW_INCOMPLETE'))
  }
})

test('rotating anchors does not change an existing draw', (t) => {
  const before = after(network.first, drawn)
  const other = [makeAnchor(1), makeAnchor(3)]
  const roles = { draw: { members: [1, 3] } }
  const second = signTrust(network.id, makeTrust({ version: 2, roles, anchors: other }), [1, 2])
  const trustState = after(network.first, drawn, second)
  t.is(trustState.trust?.body.version, 2)
  const known = findStoredRelease(trustState, idOfStatement(bare))!
  t.alike(drawProof(trustState, known), drawProof(before, known))
  t.absent(equal(keyOf(3), drawSigners[0]!))
})

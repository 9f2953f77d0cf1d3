// `why` prints a node's rollout position with enough data to recompute it independently and verify
// it against the draw roots in the trust.
import test from 'brittle'
import { equal, fromHex, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import type { PositionView } from '../../../../lib/daemon/node/views/views.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { draw64, drawHash } from '../../../../lib/core/trust/draw.ts'
import { fromZ32 } from '../../../../lib/core/trust/z32.ts'
import {
  drawEntry,
  foundNetwork,
  idOfStatement,
  keyOf,
  makeAnchor,
  makeRelease,
  nodePair,
  signRelease
} from '../../../support/core/statements.ts'
import { openNode } from '../../../support/daemon/node-harness.ts'

const anchors = [makeAnchor(1), makeAnchor(2)]
const network = foundNetwork({
  membership: 'open',
  roles: { draw: { members: [1, 2] } },
  anchors
})
const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 1 })
const drawSigners = [1, 2].map(keyOf).toSorted((a, b) => Buffer.compare(a, b))

/** Computes the Merkle root from a printed value and path. */
function rootOf({ key, index, value, path }: NonNullable<PositionView['proof']>[number]): Bytes {
  let node = drawHash('draw-leaf', [fromZ32(key), index, fromHex(value)])
  path.forEach((hex, bit) => {
    const sibling = fromHex(hex)
    node = drawHash('draw-node', (index >> bit) & 1 ? [sibling, node] : [node, sibling])
  })
  return node
}

test('S59 the rollout position can be recomputed from the output of why', async (t) => {
  const harness = await openNode(t, network)
  const bare = signRelease(
    network.id,
    makeRelease(network.id, { policy, drawSigners, drawNumber: 41 }),
    []
  )
  const entries = [1, 2].map((n) => drawEntry(bare, n, anchors[n - 1]!, 41))
  await harness.deliver(network.first, { ...bare, entries })
  await harness.node.attach()
  await harness.run(MINUTE)
  const { place } = await harness.node.why(null)
  t.is(place?.proof?.length, 2)
  const roots = network.trust.roles.flatMap(({ members }) => members).map(({ draw }) => draw?.root)
  for (const proof of place!.proof!) {
    t.is(toHex(rootOf(proof)), proof.root)
    t.ok(
      roots.some((root) => root !== undefined && equal(root, fromHex(proof.root))),
      'the root is in the trust'
    )
    t.is(proof.index, 41)
  }
  const values = place!.proof!.map(({ value }) => fromHex(value))
  const seed = drawHash('seed', [idOfStatement(bare), ...values])
  t.is(toHex(seed), place?.seed)
  const { key } = nodePair(1)
  t.alike(fromZ32(place!.nodeKey), key)
  const u = draw64('cohort', [seed, key])
  t.is(u.toString(16).padStart(16, '0'), place?.u)
  t.is(place?.ppm, Number((u * 1_000_000n) >> 64n))
})

test('without draw signers the seed derives from the release and the proof is null', async (t) => {
  const harness = await openNode(t, network)
  const statement = signRelease(network.id, makeRelease(network.id, { policy }))
  await harness.deliver(network.first, statement)
  await harness.node.attach()
  await harness.run(MINUTE)
  const { place } = await harness.node.why(null)
  t.is(place?.proof, null)
  t.is(place?.seed, toHex(drawHash('seed', [idOfStatement(statement)])))
})

test('a node without a release has no position and explains its wait', async (t) => {
  const harness = await openNode(t, network)
  await harness.node.attach()
  await harness.run(MINUTE)
  const why = await harness.node.why(null)
  t.alike([why.place, why.sentence], [null, 'waiting for the first trust of the network'])
  t.is((await harness.node.status()).worst, 'TRUST_UNSETTLED')
})

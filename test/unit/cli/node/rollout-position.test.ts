// A node's position in the rollout order can be recomputed, which exposes tampering.
import test from 'brittle'
import { equal, toHex } from '../../../../lib/core/base/bytes.ts'
import { verifyPosition, formatPosition } from '../../../../lib/cli/node/views/why.ts'
import { drawPosition } from '../../../../lib/core/evidence/draws.ts'
import type { PositionView, WhyView } from '../../../../lib/daemon/node/views/views.ts'
import { releaseSeed } from '../../../../lib/core/trust/state/release-draw.ts'
import {
  emptyTrustState,
  findStoredRelease
} from '../../../../lib/core/trust/state/derive-state.ts'
import { admit } from '../../../../lib/core/trust/intake/admit.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { drawProof } from '../../../../lib/core/trust/queries/draw-proof.ts'
import {
  drawEntry,
  foundNetwork,
  idOfStatement,
  keyOf,
  makeAnchor,
  makeRelease,
  nodePair,
  signRelease,
  testNowMs
} from '../../../support/core/statements.ts'

const anchors = [makeAnchor(1), makeAnchor(2)]
const network = foundNetwork({ roles: { draw: { members: [1, 2] } }, anchors })
const drawSigners = [1, 2].map(keyOf).toSorted((a, b) => Buffer.compare(a, b))

function placeWith(named: readonly Uint8Array[]): {
  readonly release: string
  readonly place: PositionView
} {
  const fields = named.length === 0 ? {} : { drawSigners: named, drawNumber: 41 }
  const bare = signRelease(
    network.id,
    makeRelease(network.id, fields),
    named.length === 0 ? [1, 2] : []
  )
  const drawn = [1, 2].filter((n) => named.some((key) => equal(key, keyOf(n))))
  const entries = drawn.map((n) => drawEntry(bare, n, anchors[n - 1]!, 41))
  const statement = { ...bare, entries: [...bare.entries, ...entries] }
  let trustState = emptyTrustState(network.id)
  for (const item of [network.first, statement]) {
    const verdict = admit(trustState, item, testNowMs)
    if (verdict.tag !== 'admitted') throw new Error(JSON.stringify(verdict.tag))
    trustState = verdict.trustState
  }
  const known = findStoredRelease(trustState, idOfStatement(statement))!
  const seed = releaseSeed(known)
  const { key } = nodePair(5)
  const proof = drawProof(trustState, known)
  const place = {
    ppm: 372_000,
    u: drawPosition(seed, key).toString(16).padStart(16, '0'),
    seed: toHex(seed),
    nodeKey: toZ32(key),
    proof:
      proof &&
      proof.named.map(({ label, key: drawSigner, value, index, path, root }) => ({
        label,
        key: toZ32(drawSigner),
        value: toHex(value),
        index,
        path: path.map(toHex),
        root: toHex(root)
      }))
  }
  return { release: toZ32(known.id), place }
}

const valid = placeWith(drawSigners)

test('S59 the draw values prove the seed, and the seed proves the position', (t) => {
  t.alike(verifyPosition(valid.release, valid.place), {
    drawSigners: [
      { label: valid.place.proof![0]!.label, ok: true },
      { label: valid.place.proof![1]!.label, ok: true }
    ],
    seed: true,
    place: true
  })
  const bare = placeWith([])
  t.alike(verifyPosition(bare.release, bare.place), { drawSigners: [], seed: true, place: true })
})

const flip = (hex: string): string => `${hex.startsWith('0') ? '1' : '0'}${hex.slice(1)}`

test('S100 a changed value, path, root, index, seed, position or node is detected', (t) => {
  const { release, place } = valid
  const [first, second] = place.proof!
  const proofs = [
    { ...first!, value: flip(first!.value) },
    { ...first!, path: first!.path.map((item, at) => (at === 7 ? flip(item) : item)) },
    { ...first!, path: first!.path.slice(1) },
    { ...first!, root: flip(first!.root) },
    { ...first!, index: first!.index + 1 },
    { ...first!, index: -1 },
    { ...first!, key: second!.key },
    { ...first!, key: 'no key' }
  ]
  for (const [at, changed] of proofs.entries()) {
    const { drawSigners: results } = verifyPosition(release, {
      ...place,
      proof: [changed, second!]
    })
    t.alike([results[0]?.ok, results[1]?.ok], [false, true], `change ${at}`)
  }
  const valueGone = verifyPosition(release, { ...place, proof: [proofs[0]!, second!] })
  t.absent(valueGone.seed, 'a different value does not yield the seed')
  t.absent(
    verifyPosition(release, { ...place, proof: [second!, first!] }).seed,
    'key order matters'
  )
  t.absent(verifyPosition(release, { ...place, proof: null }).seed, 'missing proof')
  t.absent(verifyPosition(release, { ...place, seed: flip(place.seed) }).seed)
  t.absent(verifyPosition(release, { ...place, u: flip(place.u) }).place)
  t.absent(verifyPosition(release, { ...place, nodeKey: toZ32(nodePair(6).key) }).place)
  t.absent(verifyPosition(toZ32(network.id), place).seed, 'another release')
  t.alike(verifyPosition('nonsense', place).seed, false)
})

const why: WhyView = {
  release: valid.release,
  label: '1.0.0',
  state: 'waiting',
  sentence: 'waiting',
  first: null,
  conditions: [],
  place: valid.place,
  nextAtMs: null
}

test('the text output shows the position, each value and the formula', (t) => {
  const lines = formatPosition(why)
  t.is(lines[0], 'place 37.2 % of the order')
  t.is(lines.filter((line) => line.startsWith('  ok  draw signer p')).length, 2)
  t.ok(lines.includes(`  ok  seed  ${valid.place.seed}`))
  t.ok(lines.includes(`  ok  place ${valid.place.u}  of node ${valid.place.nodeKey}`))
  t.ok(lines.at(-2)?.includes('H("cohort", seed, node key)'))
  const steered = formatPosition({ ...why, ...placeWith([]) })
  t.ok(steered.includes('  no draw signer is named: the order could be steered by the drafter'))
  const forged = formatPosition({ ...why, place: { ...valid.place, u: '0'.repeat(16) } })
  t.ok(forged.some((line) => line.startsWith('  no  place')))
  t.alike(formatPosition({ ...why, place: null }), [])
})

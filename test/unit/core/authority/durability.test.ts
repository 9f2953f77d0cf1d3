/** Persistence of heights, digests and statements across crashes and eviction. */
import test from 'brittle'
import { fromText, toHex, toText } from '../../../../lib/core/base/bytes.ts'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import { authoritySetMax } from '../../../../lib/core/base/limits.ts'
import { compareOrder } from '../../../../lib/core/trust/state/release-order.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { authorityDigest } from '../../../../lib/core/trust/queries/state-digest.ts'
import { refusals } from '../../../../lib/core/trust/queries/release-permission.ts'
import { bareNode, nodeOf, type TestNode } from '../../../support/core/authority.ts'
import {
  foundNetwork,
  headUnder,
  idOfStatement,
  makeControl,
  makeRelease,
  makeTrust,
  signControl,
  signRelease,
  signTrust,
  testNowMs,
  wire
} from '../../../support/core/statements.ts'

// One signature is a quorum here.
const singleSigner = { members: [1, 2, 3], threshold: 1 }
const network = foundNetwork({ roles: { root: singleSigner, release: singleSigner } })
const { id } = network
const roles = { root: singleSigner, release: singleSigner }
const release = (seq: number, epoch = 1) =>
  signRelease(id, makeRelease(id, { seq, epoch, head: headUnder(1, id, testNowMs + seq) }), [1])
const raised = signTrust(id, makeTrust({ version: 2, epoch: 2, roles }), [1])
const abort = signControl(id, makeControl(id, idOfStatement(release(3)), { action: 'abort' }), [1])
const history = [release(5), abort, release(9), raised, release(1, 2), release(4, 2)]

interface Height {
  readonly epoch: number
  readonly seq: number
}

/** Submits statements until write `cut` fails. Returns the last height seen by a listener. */
async function untilCut(node: TestNode, cut: number): Promise<Height | null> {
  let observed: Height | null = null
  node.authority.onChange(() => {
    observed = node.authority.height('stable')
  })
  node.disk.beforeWrite = () => {
    if (node.disk.journal.length >= cut) throw new OtaError('INTERNAL', 'power cut')
  }
  for (const item of history) {
    const ended = await node.take(item).then(
      () => false,
      () => true
    )
    if (ended) break
  }
  return observed
}

test('a power cut at any write loses no height, statement or abort', async (t) => {
  const whole = await nodeOf(network)
  const first = whole.disk.journal.length
  await whole.take(...history)
  const last = whole.disk.journal.length
  t.alike(whole.authority.height('stable'), { epoch: 2, seq: 4 })
  t.ok(last - first > 15, `${last - first} writes`)
  for (let cut = first; cut < last; cut++) {
    const node = await nodeOf(network)
    const observed = await untilCut(node, cut)
    const { fork } = node.authority.trustState
    const restarted = await node.restart()
    const height = restarted.authority.height('stable')
    const isLower = observed !== null && (height === null || compareOrder(height, observed) < 0)
    if (isLower) t.fail(`cut ${cut}: heard ${JSON.stringify(observed)}`)
    const stored = [...node.authority.trustState.held].filter(([, item]) => item.settled)
    const lost = stored.filter(([hex]) => !restarted.authority.trustState.held.has(hex))
    if (lost.length > 0) t.fail(`cut ${cut}: ${lost.length} statements were lost`)
    if (fork.length > 0) t.fail('no fork here')
    const was = refusals(node.authority.trustState, idOfStatement(release(3))).aborted.length
    const is = refusals(restarted.authority.trustState, idOfStatement(release(3))).aborted.length
    if (is < was) t.fail(`cut ${cut}: the abort is forgotten`)
    await restarted.take(...history)
    t.alike(restarted.authority.height('stable'), { epoch: 2, seq: 4 }, `cut ${cut}`)
    t.alike(
      authorityDigest(restarted.authority.trustState),
      authorityDigest(whole.authority.trustState)
    )
  }
})

test('a height that could not be written is written with the next statement', async (t) => {
  const node = await nodeOf(network)
  node.disk.beforeWrite = (_, path) => {
    if (path.endsWith('/seen')) throw new OtaError('NO_SPACE', 'the disk is full')
  }
  await t.exception(node.take(release(5)), /full/)
  t.is(node.authority.height('stable'), null, 'nothing has changed')
  node.disk.beforeWrite = () => {}
  await node.take(release(5))
  const restarted = await node.restart()
  t.alike(restarted.authority.height('stable'), { epoch: 1, seq: 5 })
})

test('a damaged trust id is corrected although the disk is full', async (t) => {
  const node = await nodeOf(network)
  await node.take(release(5))
  const disk = node.disk.fork()
  const path = 'home/statements/seen'
  const text = toText((await disk.read(path))!)
  const damaged = text.replace(/(?<=:)./, (first) => (first === 'y' ? 'b' : 'y'))
  await disk.writeDurable(path, fromText(damaged))
  // A version that did not correct the id has recorded the digest of another state.
  await disk.remove('home/statements/digests')
  disk.beforeWrite = (operation) => {
    if (operation !== 'folder') throw new OtaError('NO_SPACE', 'the disk is full')
  }
  const restarted = await bareNode(network, { disk })
  t.alike([damaged === text, restarted.authority.trustState.releases.length], [false, 1])
})

test('heights outlive the releases that set them', async (t) => {
  const node = await nodeOf(network)
  await node.take(release(2 ** 32 - 1), raised, release(1, 2))
  t.alike(node.authority.height('stable'), { epoch: 2, seq: 1 })
  const other = await nodeOf(network)
  await other.take(release(7))
  const disk = other.disk.fork()
  await disk.remove(`home/statements/trusted/${toZ32(idOfStatement(release(7)))}`)
  const restarted = await bareNode(network, { disk })
  t.is(restarted.authority.trustState.releases.length, 0)
  t.alike(restarted.authority.height('stable'), { epoch: 1, seq: 7 }, 'a truncated store')
})

test('eviction removes files and survives a restart', async (t) => {
  const node = await nodeOf(network)
  const all = Array.from({ length: authoritySetMax + 40 }, (_, index) => release(index + 10))
  await node.take(abort)
  await Promise.all(all.map((item) => node.authority.intake(wire(item), 'feed')))
  const { trustState } = node.authority
  t.is(trustState.held.size, authoritySetMax)
  const files = node.disk.files().filter((path) => path.includes('/trusted/'))
  t.alike(
    files.map((path) => path.split('/').at(-1)),
    [...trustState.held.values()].map(({ parsed }) => toZ32(parsed.known.id)).toSorted()
  )
  const restarted = await node.restart()
  t.alike(authorityDigest(restarted.authority.trustState), authorityDigest(trustState))
  t.alike(restarted.disk.files(), node.disk.files(), 'nothing is rewritten')
  t.is(refusals(restarted.authority.trustState, idOfStatement(release(3))).aborted.length, 1)
  const late = await restarted.authority.intake(wire(all[0]!), 'peer')
  t.is(late.tag, 'refused', 'an evicted release is not readmitted')
  t.alike(restarted.disk.files(), node.disk.files(), 'no write is needed')
})

test('protected statements are never evicted', async (t) => {
  const node = await nodeOf(network)
  await node.take(release(2))
  node.authority.protect(() => [idOfStatement(release(2))])
  const all = Array.from({ length: authoritySetMax + 10 }, (_, index) => release(index + 10))
  await Promise.all(all.map((item) => node.authority.intake(wire(item), 'feed')))
  t.ok(node.authority.trustState.held.has(toHex(idOfStatement(release(2)))))
})

test('S40 the last 64 digests are persisted before listeners run', async (t) => {
  const node = await nodeOf(network)
  const digests: Uint8Array[] = [authorityDigest(node.authority.trustState)]
  let early = 0
  node.authority.onChange((trustState) => {
    const digest = authorityDigest(trustState)
    if (!node.authority.hadDigest(digest)) early++
    if (!node.disk.files().includes('home/statements/digests')) early++
    digests.push(digest)
  })
  for (let seq = 1; seq <= 80; seq++) await node.take(release(seq))
  t.is(early, 0)
  t.is(digests.filter((item) => node.authority.hadDigest(item)).length, 64)
  t.ok(digests.slice(-64).every((item) => node.authority.hadDigest(item)))
  t.absent(node.authority.hadDigest(new Uint8Array(32)))
  const restarted = await node.restart()
  t.is(digests.filter((item) => restarted.authority.hadDigest(item)).length, 64, 'after a restart')
  const disk = node.disk.fork()
  await disk.writeDurable('home/statements/digests', Uint8Array.of(1, 2, 3))
  const damaged = await bareNode(network, { disk })
  t.ok(damaged.authority.hadDigest(digests.at(-1)!), 'the current one is always known')
  t.absent(damaged.authority.hadDigest(digests.at(-2)!))
  t.ok(damaged.events.some(({ event }) => event === 'authority.damaged'))
})

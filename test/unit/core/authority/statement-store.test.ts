/** Statement storage, recovery from damage and requests for missing statements. */
import test from 'brittle'
import { fromText, toHex, toText } from '../../../../lib/core/base/bytes.ts'
import { isOtaError, OtaError } from '../../../../lib/core/base/errors.ts'
import { isPeerFault } from '../../../../lib/core/authority/peer-fault.ts'
import type { AuthId } from '../../../../lib/core/records/frames/authority.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { bareNode, nodeOf, verdictText } from '../../../support/core/authority.ts'
import {
  foundNetwork,
  idOf,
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

// Releases need two of signers 1 to 3.
const network = foundNetwork()
const bare = unsigned(network.id, { tag: 'release', release: makeRelease(network.id) })
const releaseId = idOfStatement(bare)
const trusted = `home/statements/trusted/${toZ32(releaseId)}`
const pending = `home/statements/pending/${toZ32(releaseId)}`

test('a statement is persisted before listeners run', async (t) => {
  const node = await nodeOf(network)
  const seen: boolean[] = []
  const stop = node.authority.onChange(() => seen.push(node.disk.files().includes(trusted)))
  await node.take(signed(bare, [1]))
  t.ok(node.disk.files().includes(pending), 'stored as pending')
  t.absent(node.disk.files().includes(trusted))
  await node.take(signed(bare, [2]))
  t.absent(node.disk.files().includes(pending))
  t.alike(await node.disk.read(trusted), node.authority.read(releaseId))
  t.alike(seen, [false, true])
  stop()
  stop()
  await node.take(signed(bare, [3]))
  t.is(seen.length, 2, 'a removed listener is not called')
})

test('a disk failure changes nothing, and the retry succeeds', async (t) => {
  const node = await nodeOf(network)
  const before = node.authority.trustState
  let notifications = 0
  node.authority.onChange(() => notifications++)
  node.disk.beforeWrite = () => {
    throw new OtaError('NO_SPACE', 'the disk is full')
  }
  const failed = node.take(signed(bare, [1, 2]))
  const error = await failed.catch((reason: unknown) => reason)
  t.ok(isOtaError(error, 'NO_SPACE'))
  t.is(node.authority.trustState, before)
  t.is(notifications, 0)
  node.disk.beforeWrite = () => {}
  t.is(verdictText(await node.take(signed(bare, [1, 2]))), 'admitted')
})

test('a power cut loses nothing that listeners have seen', async (t) => {
  const second = signTrust(network.id, makeTrust({ version: 2 }), [1, 2])
  const abort = signControl(network.id, makeControl(network.id, releaseId, { action: 'abort' }))
  const history = [signed(bare, [1]), second, signed(bare, [2]), abort, signed(bare, [3])]
  const whole = await nodeOf(network)
  const total = whole.disk.journal.length
  await whole.take(...history)
  const writes = whole.disk.journal.length
  let cuts = 0
  for (let cut = total; cut < writes; cut++) {
    const node = await nodeOf(network)
    const notifications: string[] = []
    node.authority.onChange(({ releases, controls, trust }) => {
      notifications.push(`${releases.length} ${controls.length} ${trust?.body.version ?? 0}`)
    })
    node.disk.beforeWrite = () => {
      if (node.disk.journal.length >= cut) throw new OtaError('INTERNAL', 'power cut')
    }
    for (const statement of history) {
      const ended = await node.take(statement).then(
        () => false,
        () => true
      )
      if (ended) break
    }
    const restarted = await node.restart()
    const { releases, controls, trust } = restarted.authority.trustState
    const last = notifications.at(-1)?.split(' ').map(Number) ?? [0, 0, 1]
    const now = [releases.length, controls.length, trust?.body.version ?? 0]
    if (now.some((count, index) => count < last[index]!)) t.fail(`cut ${cut} lost something`)
    await restarted.take(...history)
    t.alike(restarted.disk.files(), whole.disk.files(), `the rest follows after cut ${cut}`)
    cuts++
  }
  t.is(cuts, writes - total)
})

test('statements are evaluated in arrival order', async (t) => {
  const node = await bareNode(network)
  const verdicts = await Promise.all(
    [network.first, signed(bare, [1]), signed(bare, [2]), signed(bare, [2])].map((statement) =>
      node.authority.intake(wire(statement), 'test')
    )
  )
  t.alike(verdicts.map(verdictText), ['admitted', 'pending THRESHOLD_NOT_MET', 'admitted', 'known'])
})

test('a damaged file is set aside and requested from peers again', async (t) => {
  const node = await nodeOf(network)
  await node.take(signed(bare, [1, 2]))
  const disk = node.disk.fork()
  const bytes = (await disk.read(trusted))!
  bytes[120]! ^= 4
  await disk.writeDurable(trusted, bytes)
  await disk.writeDurable('home/statements/trusted/.temporary', bytes)
  const restarted = await bareNode(network, { disk })
  t.is(restarted.authority.trustState.releases.length, 0)
  t.ok(restarted.events.some(({ event }) => event === 'authority.damaged'))
  t.ok(disk.files().includes(`home/statements/damaged/${toZ32(releaseId)}`))
  t.alike(restarted.authority.wants(node.authority.list()), [releaseId])
  t.alike(restarted.authority.height('stable'), { epoch: 1, seq: 1 }, 'the height is kept')
  t.is(verdictText(await restarted.take(signed(bare, [1, 2]))), 'admitted')
})

test('a lost trust is requested by id, without falling back to an older one', async (t) => {
  const second = signTrust(network.id, makeTrust({ version: 2 }), [1, 2])
  const node = await nodeOf(network)
  await node.take(second)
  const disk = node.disk.fork()
  await disk.remove(`home/statements/trusted/${toZ32(idOfStatement(second))}`)
  const restarted = await bareNode(network, { disk })
  t.is(restarted.authority.trustState.trust, null)
  t.alike(restarted.authority.wants(node.authority.list()), [idOfStatement(second)])
  t.is(verdictText(await restarted.take(signed(bare, [1, 2]))), 'refused TRUST_GAP')
  await restarted.take(second)
  t.is(restarted.authority.trustState.trust?.body.version, 2)
  t.is(restarted.authority.trustState.releases.length, 1, 'the deferred release is admitted')
})

test('any damaged character of the file seen leaves the newest trust in force', async (t) => {
  const node = await nodeOf(network)
  await node.take(signTrust(network.id, makeTrust({ version: 2 }), [1, 2]))
  const path = 'home/statements/seen'
  const text = toText((await node.disk.read(path))!)
  const versions = new Set<number | undefined>()
  // A damaged network id cannot be told from another network's, and is refused.
  for (let at = text.indexOf('@'); at < text.length; at++) {
    for (const character of 'y19\0') {
      const disk = node.disk.fork()
      await disk.writeDurable(path, fromText(text.slice(0, at) + character + text.slice(at + 1)))
      const restarted = await bareNode(network, { disk })
      versions.add(restarted.authority.trustState.trust?.body.version)
    }
  }
  t.alike([...versions], [2])
})

test('requests missing statements and additional signatures', async (t) => {
  const node = await nodeOf(network)
  const short = signed(bare, [1])
  await node.take(short)
  const id: AuthId = { type: 2, id: releaseId, a: 1, b: 1, sigs: 1 }
  t.alike(node.authority.wants([id]), [], 'nothing is requested from a peer with the same count')
  t.alike(node.authority.wants([{ ...id, sigs: 2 }]), [releaseId])
  const unknown: AuthId = { type: 3, id: idOf(1), a: 0, b: 0, sigs: 2 }
  const trusts = [3, 2, 5].map((version): AuthId => ({
    type: 1,
    id: idOf(version),
    a: version,
    b: 0,
    sigs: 2
  }))
  t.alike(
    node.authority.wants([unknown, ...trusts]).map(toHex),
    [idOf(5), idOf(2), idOf(3), idOf(1)].map(toHex),
    'newest trust first, then the steps towards it'
  )
  await node.take(signed(bare, [2]))
  t.alike(node.authority.wants([{ ...id, sigs: 2 }]), [], 'same count as the local copy')
  t.alike(node.authority.wants([{ ...id, sigs: 9 }]), [releaseId], 'a rotation adds signatures')
})

test('a refused statement is reconsidered under the next trust', async (t) => {
  const node = await nodeOf(network)
  const roles = { release: { members: [11, 12, 13], threshold: 2 } }
  const early = signed(bare, [11, 12])
  const id: AuthId = { type: 2, id: releaseId, a: 1, b: 1, sigs: 2 }
  t.alike(node.authority.wants([id]), [releaseId])
  t.is(verdictText(await node.take(early)), 'refused THRESHOLD_NOT_MET')
  t.alike(node.authority.wants([id]), [])
  t.alike(node.authority.wants([{ ...id, sigs: 3 }]), [releaseId], 'a peer has more signatures')
  await node.take(signTrust(network.id, makeTrust({ version: 2, roles }), [1, 2]))
  t.is(node.authority.trustState.releases.length, 1)
})

test('only input that no honest peer could send is a peer fault', async (t) => {
  const node = await nodeOf(network)
  const other = foundNetwork({ name: 'elsewhere' })
  const intake = async (bytes: Uint8Array): Promise<boolean> =>
    isPeerFault(await node.authority.intake(bytes, 'test'))
  t.ok(await intake(Uint8Array.of(1, 2, 3)))
  t.ok(await intake(wire(other.first)))
  t.ok(await intake(wire(signRelease(other.id, makeRelease(other.id)))))
  t.absent(await intake(wire(signed(bare, [66]))), 'the peer may have a newer trust')
  t.absent(await intake(wire(signed(bare, [1]))))
  t.absent(await intake(wire(signed(bare, [1, 2]))))
  t.absent(await intake(wire(signed(bare, [1, 2]))), 'known')
})

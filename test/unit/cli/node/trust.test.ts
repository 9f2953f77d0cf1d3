// Tests `ota-node trust`, which prints the trust state from the daemon or from the home's files.
import { mkdir, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { Authority } from '../../../../lib/core/authority/authority.ts'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import type { Clock } from '../../../../lib/core/base/ports.ts'
import { createControlHandlers } from '../../../../lib/daemon/control/handlers.ts'
import type { TrustDump } from '../../../../lib/daemon/trust-dump/types.ts'
import { ControlServer } from '../../../../lib/net/control/server.ts'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { socketPath } from '../../../../lib/host/launcher/unix-socket.ts'
import type { Node } from '../../../../lib/daemon/node/node.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import { formatJoin } from '../../../../lib/core/trust/join-string.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { authorityDigest } from '../../../../lib/core/trust/queries/state-digest.ts'
import { runNodeCli } from '../../../support/cli/node-cli.ts'
import {
  foundNetwork,
  idOf,
  idOfStatement,
  makeAnchor,
  makeControl,
  makeEra,
  makeRelease,
  makeRevoke,
  makeTrust,
  nodePair,
  signControl,
  signEra,
  signRelease,
  signRevoke,
  signTrust,
  testNowMs,
  wire
} from '../../../support/core/statements.ts'

const network = foundNetwork()
const name = toZ32
const idName = (statement: Statement): string => name(idOfStatement(statement))

async function homeWith(
  t: TestContext,
  statements: readonly Statement[],
  founded = network
): Promise<{ readonly home: string; readonly authority: Authority }> {
  const home = await t.tmp()
  const authority = await Authority.open(realDisk(), () => undefined, {
    folder: home,
    join: formatJoin(founded.id),
    nowMs: () => testNowMs
  })
  for (const statement of [founded.first, ...statements])
    await authority.intake(wire(statement), 'test')
  return { home, authority }
}

async function readDump(home: string): Promise<TrustDump> {
  const result = await runNodeCli(['trust', '--home', home, '--json'])
  if (result.exit !== 0) throw new Error(result.stderr)
  const line = result.lines.find(({ tag }) => tag === 'trust')
  return line?.data as unknown as TrustDump
}

const first = signRelease(network.id, makeRelease(network.id))
const newer = signRelease(
  network.id,
  makeRelease(network.id, { seq: 2, label: '1.1.0' }),
  [1, 2, 3]
)
const beta = signRelease(network.id, makeRelease(network.id, { channel: 'beta', seq: 9 }))

test('the dump shows the network, the trust and its roles', async (t) => {
  const second = signTrust(network.id, makeTrust({ version: 2, epoch: 1 }), [1, 2, 3])
  const { home, authority } = await homeWith(t, [second])
  const dump = await readDump(home)
  t.is(dump.schema, 1)
  t.is(dump.source, 'files')
  t.alike(dump.network, { id: name(network.id), name: 'demo' })
  const { version, id, roles, membership, feeds, expiresMs } = dump.trust!
  t.alike([version, id, membership], [2, idName(second), 'enrolled'])
  t.alike(feeds, [name(idOf(9))])
  t.is(expiresMs, makeTrust().expiresMs)
  t.alike(
    roles.map(({ role, threshold, members }) => [role, threshold, members.length]),
    [
      ['root', 2, 3],
      ['release', 2, 3],
      ['brake', 1, 3],
      ['enrol', 1, 1]
    ]
  )
  t.alike(
    dump.chain.map((item) => item.version),
    [1, 2]
  )
  t.is(dump.join, formatJoin(network.id, { version: 2, id: idOfStatement(second) }))
  t.is(dump.digest, name(authorityDigest(authority.trustState)), 'the digest matches')
  t.alike(dump.fork, [])
  t.alike(dump.feeds, [{ key: name(idOf(9)), state: 'unknown', length: 0, peers: 0 }])
  t.is(dump.freshness.state, 'none', 'no beacon is listed')
})

test('releases are grouped by channel, newest first, with their controls', async (t) => {
  const pause = signControl(network.id, makeControl(network.id, idOfStatement(first)))
  const abort = signControl(
    network.id,
    makeControl(network.id, idOfStatement(newer), {
      action: 'abort',
      floor: { tag: 'release', id: idOfStatement(newer) }
    })
  )
  const { home } = await homeWith(t, [first, newer, beta, pause, abort])
  const dump = await readDump(home)
  t.alike(
    dump.channels.map(({ channel, releases }) => [channel, releases.map(({ label }) => label)]),
    [
      ['beta', ['1.0.0']],
      ['stable', ['1.1.0', '1.0.0']]
    ]
  )
  const [top, below] = dump.channels[1]!.releases
  t.alike([top!.have, top!.need, top!.signers.toSorted()], [3, 2, ['p1', 'p2', 'p3']])
  t.alike([top!.aborted, top!.paused], [[idName(abort)], []])
  t.alike([below!.paused, below!.below], [[idName(pause)], idName(newer)])
  t.alike(dump.floors, [{ by: idName(abort), release: idName(newer) }])
  t.alike(dump.heights, [
    { channel: 'beta', epoch: 1, seq: 9 },
    { channel: 'stable', epoch: 1, seq: 2 }
  ])
  const actions = dump.controls.map(({ action, live, lifted }) => `${action} ${live} ${lifted}`)
  t.alike(actions.toSorted(), ['abort true false', 'pause true false'])
})

test('S65 a lifted pause is shown with the resume that lifts it', async (t) => {
  const pause = signControl(network.id, makeControl(network.id, idOfStatement(first)))
  const resume = signControl(
    network.id,
    makeControl(network.id, idOfStatement(first), {
      action: 'resume',
      resume: 1,
      lifts: [idOfStatement(pause)]
    })
  )
  const { home } = await homeWith(t, [first, pause, resume])
  const { controls, channels } = await readDump(home)
  const lifted = controls.find(({ action }) => action === 'pause')
  t.alike([lifted?.lifted, lifted?.live], [true, false])
  t.alike(controls.find(({ action }) => action === 'resume')?.lifts, [idName(pause)])
  t.alike([channels[0]?.releases[0]?.paused, channels[0]?.releases[0]?.resume], [[], 1])
})

test('pending statements, fork proofs, eras and revocations are listed', async (t) => {
  const lone = signRelease(network.id, makeRelease(network.id, { seq: 3 }), [1])
  const one = signTrust(network.id, makeTrust({ version: 2 }), [1, 2, 3])
  const two = signTrust(network.id, makeTrust({ version: 2, issuedMs: 7 }), [1, 2, 3])
  const era = signEra(network.id, makeEra(network.id))
  const revoke = signRevoke(network.id, makeRevoke(network.id, idOf(7), { slots: [3] }))
  const { home } = await homeWith(t, [lone, era, revoke, one, two])
  const dump = await readDump(home)
  t.alike(
    dump.pending.map(({ id, type, code, have, need }) => [id, type, code, have, need]),
    [[idName(lone), 'release', 'THRESHOLD_NOT_MET', 1, 2]]
  )
  t.is(dump.fork.length, 2, 'S17 both are kept as proof')
  t.ok(dump.kept.some(({ type, code }) => type === 'trust' && code === 'TRUST_FORK'))
  t.alike(
    dump.eras.map(({ name: era_, action }) => [era_, action]),
    [['fork-one', 'announce']]
  )
  t.alike(dump.revokes, [{ id: idName(revoke), invite: name(idOf(7)), slots: [3] }])
})

test('draw signers, builders and organisations of a trust are shown', async (t) => {
  const anchor = makeAnchor(1)
  const roles = { draw: { members: [1] }, build: { members: [5, 6], threshold: 2 } }
  const founded = foundNetwork({ roles, anchors: [anchor] })
  const release = signRelease(founded.id, makeRelease(founded.id))
  const { home } = await homeWith(t, [release], founded)
  const dump = await readDump(home)
  const findRole = (role: string) => dump.trust!.roles.find((item) => item.role === role)!
  t.alike(findRole('draw').members[0]?.draw, { root: name(anchor.root), first: 0 })
  t.alike(
    findRole('build')
      .members.map(({ organisation }) => String(organisation))
      .toSorted(),
    ['org-5', 'org-6']
  )
  t.alike(
    dump.attestations.map(({ release: id, have, need }) => [id, have, need]),
    [[idName(release), 0, 2]],
    'missing attestations are shown'
  )
})

test('the top-level fields are stable', async (t) => {
  const { home } = await homeWith(t, [first])
  const dump = await readDump(home)
  t.alike(Object.keys(dump), [
    'schema',
    'source',
    'network',
    'join',
    'checkpoint',
    'adopted',
    'trust',
    'chain',
    'fork',
    'digest',
    'signedDateMs',
    'heights',
    'channels',
    'controls',
    'floors',
    'eras',
    'revokes',
    'pending',
    'kept',
    'feeds',
    'freshness',
    'claim',
    'brakes',
    'attestations'
  ])
})

test('the text output is JSON with control characters escaped', async (t) => {
  const label = 'safe\u202egnp.exe'
  const release = signRelease(network.id, makeRelease(network.id, { notes: 'x', label: '2' }))
  const era = signEra(network.id, makeEra(network.id))
  const pause = makeControl(network.id, idOfStatement(release), { reason: label })
  const { home } = await homeWith(t, [release, era, signControl(network.id, pause)])
  const result = await runNodeCli(['trust', '--home', home])
  t.is(result.exit, 0)
  t.ok(/^[\n -~]*$/.test(result.stdout))
  t.is((JSON.parse(result.stdout) as TrustDump).controls[0]?.reason, label, 'it round-trips')
})

test('an empty or corrupt home gives an error code', async (t) => {
  const empty = await runNodeCli(['trust', '--home', await t.tmp(), '--json'])
  t.alike([empty.exit, empty.final?.code], [12, 'TRUST_GAP'])
  const { home } = await homeWith(t, [first])
  await writeFile(join(home, 'trusted', name(network.id)), 'no statement')
  const broken = await runNodeCli(['trust', '--home', home, '--json'])
  t.alike([broken.exit, broken.final?.code], [12, 'BOOTSTRAP_MISMATCH'])
  const before = (await readdir(home, { recursive: true })).toSorted()
  await runNodeCli(['trust', '--home', home])
  t.alike((await readdir(home, { recursive: true })).toSorted(), before, 'no file is moved')
})

test("a channel's highest number persists after its release is deleted", async (t) => {
  const { home } = await homeWith(t, [first, newer])
  const { rm } = await import('node:fs/promises')
  await rm(join(home, 'trusted', idName(newer)))
  const dump = await readDump(home)
  t.alike(
    dump.channels[0]?.releases.map(({ seq }) => seq),
    [1]
  )
  t.alike(dump.heights, [{ channel: 'stable', epoch: 1, seq: 2 }])
})

const steadyClock: Clock = realClock()

test('a running daemon gives the same dump plus feed states', async (t) => {
  const { home, authority } = await homeWith(t, [first, newer])
  const files = await readDump(home)
  const deps = {
    clock: steadyClock,
    identity: { pair: nodePair(1), membership: null },
    authority,
    pool: new Pool(authority.trustState),
    store: {
      feeds: () => [{ key: idOf(9), state: 'forked' as const, isDead: false, length: 7, peers: 2 }]
    },
    gossip: {
      peers: () => [],
      search: () => undefined,
      searchStep: 0,
      relayAddress: () => null,
      behind: () => null
    },
    mirrors: { views: () => [] },
    params: async () => await Promise.resolve(null),
    self: async () => await Promise.resolve(null),
    quit: async () => await Promise.resolve(null),
    machine: async () => await Promise.reject(new Error('no machine is looked at here'))
  }
  const unused = {
    importBundle: async () => await Promise.reject(new Error('nothing is imported here')),
    exportBundle: async () => await Promise.reject(new Error('nothing is exported here'))
  }
  // `trust` does not use the node.
  const controlled = createControlHandlers({} as Node, deps, unused)
  await mkdir(join(home, 'run'), { recursive: true })
  const server = new ControlServer(controlled, socketPath(join(home, 'run'), 'ctl.sock'))
  await server.ready()
  t.teardown(() => server.close())
  const dump = await readDump(home)
  t.is(dump.source, 'daemon')
  t.alike(dump.feeds, [{ key: name(idOf(9)), state: 'forked', length: 7, peers: 2 }])
  t.alike({ ...dump, source: 'files', feeds: files.feeds }, files)
  t.is(toHex(authority.trustState.network), toHex(network.id))
})

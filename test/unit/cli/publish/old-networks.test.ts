// Tests the remedies for limits that a network reaches with age.
import { cpSync, readdirSync, writeFileSync } from 'node:fs'
import test, { type TestContext } from 'brittle'
import { DAY } from '../../../../lib/core/base/units.ts'
import { admit } from '../../../../lib/core/trust/intake/admit.ts'
import { revokedSlotsOf } from '../../../../lib/core/trust/revocations.ts'
import { emptyTrustState } from '../../../../lib/core/trust/state/derive-state.ts'
import { roleMembers } from '../../../../lib/core/trust/state/quorum.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { readInvite } from '../../../../lib/publisher/drafts/invite.ts'
import { draftRenewal } from '../../../../lib/publisher/drafts/draft-trust.ts'
import { withoutDeparted } from '../../../../lib/publisher/members/known-nodes.ts'
import { openContext } from '../../../../lib/publisher/open-context.ts'
import { requireAuthority } from '../../../../lib/publisher/trust-store.ts'
import {
  InProcessCli,
  InProcessSigners,
  errorOf,
  hintOf,
  useFastKeyDerivation
} from '../../../support/cli/in-process-cli.ts'
import { foundNetwork, idOf, nodePair, testNowMs } from '../../../support/core/statements.ts'

useFastKeyDerivation()

const now = ['--alone', '-y']

async function stateOf(signers: InProcessSigners, label: string): Promise<TrustState> {
  return (await requireAuthority(openContext(signers.file(`home-${label}`), {}))).trustState
}

function release(signers: InProcessSigners, label: string, ...flags: readonly string[]) {
  return signers.run(label, 'release', 'file:build', '--nodes', '1', '--again', ...now, ...flags)
}

/** A network whose trust of 30 days has nine left. */
async function dueNetwork(t: TestContext): Promise<InProcessSigners> {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'], '--expires', '30d')
  signers.writeBuild('build', '1.0.0')
  t.absent((await release(signers, 'a')).stdout.includes('renewed'), 'not due on its first day')
  const realNow = Date.now
  Date.now = () => realNow() + 21 * DAY
  t.teardown(() => (Date.now = realNow))
  return signers
}

test('a release renews a trust that is due, for as long as its owner chose', async (t) => {
  const signers = await dueNetwork(t)
  t.ok((await release(signers, 'a')).stdout.includes('renewed the trust until'))
  const { trust } = await stateOf(signers, 'a')
  t.is(trust?.body.version, 2)
  t.is(Math.round((trust!.body.expiresMs - Date.now()) / DAY), 29)
  t.absent((await release(signers, 'a')).stdout.includes('renewed'))
})

test('a renewal leaves its number to a drafted trust', async (t) => {
  const signers = await dueNetwork(t)
  await signers.must('a', 'trust', 'propose', '--expires', '90d', '-o', 'file:t2.req')
  const { exit, stderr } = await release(signers, 'a')
  t.is(exit, 0)
  t.ok(stderr.includes('not renewed: trust 2 is drafted'))
  await signers.must('a', 'sign', 'file:t2.req', '-o', 'file:t2.sig')
  await signers.must('a', 'commit', 'file:t2.req', 'file:t2.sig', '--alone')
  const { trust, fork } = await stateOf(signers, 'a')
  t.alike([trust?.body.version, trust!.body.expiresMs - trust!.body.issuedMs], [2, 90 * DAY])
  t.is(fork.length, 0)
})

test('otherwise the warning is its last line', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  const roles = ['--root', '2', '--release', '1', '--allow-split']
  await signers.createNetwork(['a', 'b'], ...roles, '--expires', '10d')
  signers.writeBuild('build', '1.0.0')
  const { exit, stderr } = await release(signers, 'a')
  t.is(exit, 0)
  t.ok(/trust 1 expires in .*trust propose.*$/.test(stderr.trimEnd()))
  t.is((await stateOf(signers, 'a')).trust?.body.version, 1)
})

test('homes that renew at different times sign the same trust, which is valid then', (t) => {
  const { id, first, trust } = foundNetwork()
  const verdict = admit(emptyTrustState(id), first, testNowMs)
  const renewAt = (daysLeft: number) => {
    const nowMs = trust.expiresMs - daysLeft * DAY
    const draft = draftRenewal(
      verdict.tag === 'admitted' ? verdict.trustState : emptyTrustState(id),
      nowMs
    )
    if (draft?.body.tag !== 'trust') return null
    const { issuedMs, expiresMs } = draft.body.trust
    t.ok(issuedMs <= nowMs && expiresMs > nowMs + 60 * DAY)
    return toZ32(draft.id)
  }
  t.is(renewAt(61), null)
  t.is(new Set([60, 1, -200].map(renewAt)).size, 1)
  t.not(renewAt(-2_000), null)
})

test('retiring a channel makes room for another, and keeps its numbers', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'])
  signers.writeBuild('build', '1.0.0')
  for (let number = 1; number <= 8; number++)
    await release(signers, 'a', '--channel', `pr-${number}`)
  const refused = await release(signers, 'a', '--channel', 'search')
  t.ok(/ota-publish retire .*first: pr-1, pr-2/.test(hintOf(refused)))
  t.is(errorOf(await signers.run('a', 'retire', 'pr-9', ...now)), 'channel "pr-9" has no release')
  for (const channel of ['pr-1', 'pr-2'])
    await signers.must('a', 'retire', channel, ...now, '-o', 'file:retire.req')
  t.is((await release(signers, 'a', '--channel', 'search')).exit, 0)
  t.is((await release(signers, 'a', '--channel', 'pr-2')).exit, 0)
  const names = (await stateOf(signers, 'a')).releases.map(
    ({ body }) => `${body.channel} ${body.seq}`
  )
  t.alike(names, ['pr-2 2', ...[3, 4, 5, 6, 7, 8].map((number) => `pr-${number} 1`), 'search 1'])
})

test('many revocations become one statement, which another enroller can adopt', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a', 'b'], '--root', '2', '--enroller', 'file:b.card')
  await signers.must('a', 'invite', '--count', '302', '-o', 'file:web.invite')
  const invites = await Promise.all(
    Array.from({ length: 302 }, async (_, index) => {
      return (await readInvite(realDisk(), signers.file(`web-${index + 1}.invite`))).invite
    })
  )
  // The last invite is unused, and the machine before it is still there.
  const nodes = invites.slice(0, -1).map((invite, index) => ({
    key: toZ32(nodePair(index).key),
    names: [],
    slots: [{ invite: toZ32(invite), slot: 0 }],
    seenMs: Date.now() - (index < 300 ? 31 * DAY : 0)
  }))
  const remember = (some: typeof nodes): void =>
    writeFileSync(signers.file('home-a/nodes.json'), JSON.stringify({ v: 1, nodes: some }))
  // A home that knows nodes looks for them before it signs.
  writeFileSync(
    signers.file('home-a/swarm.toml'),
    '[swarm]\nbootstrap = "none"\nhost = "127.0.0.1"\n'
  )
  remember(nodes.slice(0, -1))
  t.ok(
    errorOf(await signers.run('a', 'revoke', '--departed', '30d', ...now)).startsWith('no node has')
  )
  remember(nodes)
  const { exit, stderr } = await signers.run('a', 'revoke', '--departed', '30d', ...now)
  t.is(exit, 0, stderr)
  const state = await stateOf(signers, 'a')
  t.is(state.revokes.length, 1)
  const isRevoked = invites.map((invite) => revokedSlotsOf(state, invite) === null)
  t.alike([isRevoked.lastIndexOf(true), isRevoked.indexOf(false)], [299, 300])
  t.is(
    (await signers.run('a', 'revoke', 'file:web-7.invite', ...now, '--json')).lines.at(-1)?.code,
    'NOTHING_TO_DO'
  )

  const dropped = await signers.run(
    'a',
    'trust',
    'propose',
    '--drop',
    'enrol=a',
    '-o',
    'file:t2.req'
  )
  t.ok(dropped.stdout.includes('keeps 300 revocations that former keys signed'), dropped.stdout)
  const id = toZ32(state.revokes[0]!.id)
  cpSync(signers.file('home-b/keys/b.key'), signers.file('home-a/keys/b.key'))
  const asB = signers.person('b').passphrase
  const adopt = ['sign', id, '--key', 'b', '--append', '-y', '-o', signers.file('b.sig')]
  await new InProcessCli(signers.file('home-a'), asB).must(...adopt)
  t.is((await stateOf(signers, 'a')).revokes[0]?.signers.length, 2)
})

test('a new draw signer begins at the next draw number, and a lost feed is replaced', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'], '--draw', 'file:a.card')
  await signers.newKeys('b')
  signers.writeBuild('build', '1.0.0')
  t.is((await release(signers, 'a', '--draw', 'a')).exit, 0)
  const before = (await stateOf(signers, 'a')).trust!.body
  const change = ['--add', 'draw=file:b.card', '--new-feed', '-o', 'file:t2.req']
  await signers.must('a', 'trust', 'propose', ...change, ...now)
  const after = (await stateOf(signers, 'a')).trust!.body
  t.alike(
    roleMembers(after, 'draw')
      .map(({ label, draw }) => `${label} ${draw?.first}`)
      .toSorted(),
    ['a 0', 'b 1']
  )
  t.is(after.feeds.length, 1)
  t.unlike(after.feeds, before.feeds)
  t.is((await release(signers, 'a')).exit, 0)
  const marks = readdirSync(signers.file('home-a/store/feeds')).filter((name) =>
    name.endsWith('.mark')
  )
  t.is(marks.length, 2, 'the new feed is written')
})

test('a home forgets departed nodes, except the last one of each invite', (t) => {
  const nodes = Array.from({ length: 400 }, (_, index) => ({
    key: toZ32(nodePair(index).key),
    names: [],
    slots: [{ invite: toZ32(idOf(index === 399 ? 2 : 1)), slot: index }],
    seenMs: testNowMs - index * DAY
  }))
  const kept = withoutDeparted(nodes, { memberships: [] }, { revokes: [], trust: null }, testNowMs)
  t.alike(kept, [...nodes.slice(0, 30 + 256), nodes[399]])
})

// Restored and empty homes catch up with a peer before they publish.
import test, { type TestContext } from 'brittle'
import { cpSync, rmSync } from 'node:fs'
import { noop } from '../../../../lib/core/base/noop.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { realRandom } from '../../../../lib/host/system/random.ts'
import { pathsInHome } from '../../../../lib/publisher/context.ts'
import { PublisherPeer } from '../../../../lib/publisher/network/publisher-peer.ts'
import { requireAuthority } from '../../../../lib/publisher/trust-store.ts'
import {
  InProcessSigners,
  useFastKeyDerivation,
  loopback
} from '../../../support/cli/in-process-cli.ts'
import { waitFor } from '../../../support/wait.ts'

useFastKeyDerivation()
const options = { timeout: 120_000 }

/** A peer has releases 1 and 2. The home of signer `a` is a backup made between them. */
async function restore(t: TestContext) {
  const signers = new InProcessSigners(await t.tmp())
  const join = await signers.createNetwork(['a'], '--open')
  const { home } = signers.person('a')
  const draft = async (version: string, ...flags: string[]) => {
    signers.writeBuild('build', version)
    await signers.must('a', 'pack', 'file:build', '--no-patches', '-o', 'file:r.pack')
    const { seq } = await signers.must(
      'a',
      'propose',
      'file:r.pack',
      '--kind',
      'code',
      '-o',
      'file:r.req',
      ...flags
    )
    return { seq, commit: ['commit', 'file:r.req', ...(await signers.sign('r', 'a'))] }
  }
  for (const [version, copy] of [
    ['1.0.0', 'backup'],
    ['2.0.0', 'peer']
  ] as const) {
    await signers.must('a', ...(await draft(version)).commit, '--alone')
    cpSync(home, signers.file(copy), { recursive: true })
  }
  rmSync(home, { recursive: true })
  cpSync(signers.file('backup'), home, { recursive: true })
  const publisher = {
    disk: realDisk(),
    clock: realClock(),
    random: realRandom(),
    paths: pathsInHome(signers.file('peer'))
  }
  const authority = await requireAuthority(publisher)
  const network = {
    peers: [],
    bootstrap: 'none',
    host: '127.0.0.1',
    port: null,
    identity: null
  } as const
  const peer = new PublisherPeer(publisher, authority, { log: noop })
  t.teardown(() => peer.close(), { order: -1 })
  await peer.ready()
  await peer.connect({ network, feeds: true })
  const online = [...loopback, '--peers', peer.gossip?.address() ?? '']
  return { signers, join, draft, peer, authority, online }
}

test('a taken number is refused, and the next release continues the feed', options, async (t) => {
  const { signers, draft, peer, authority, online } = await restore(t)
  const codeOf = async (...args: string[]) =>
    (await signers.run('a', ...args, '-y', '--json')).lines.at(-1)?.code
  const stale = await draft('3.0.0')
  t.is(stale.seq, 2)
  t.is(await codeOf(...stale.commit, ...loopback), 'NO_PEERS')
  t.is(await codeOf(...stale.commit, ...online), 'EQUIVOCATION')
  t.is(await codeOf(...stale.commit, '--alone'), 'EQUIVOCATION')

  const committed = signers.must('a', ...(await draft('3.0.0')).commit, ...online, '--seeds', '1')
  await waitFor('the feed to grow', () => peer.store.feeds()[0]?.length === 4)
  await waitFor('the release', () => authority.trustState.releases.length === 3)
  await peer.store.fetchCore(authority.trustState.releases[0]!.body.artifacts[0]!.tree)
  t.is((await committed)['feeds'], 1)
  t.alike(
    authority.trustState.releases.map(({ body }) => body.seq),
    [3, 2, 1]
  )
  t.is(peer.store.feeds()[0]?.state, 'reading')
})

test('restored and empty homes sync before choosing a number', options, async (t) => {
  const { signers, join, draft, online } = await restore(t)
  t.is((await draft('3.0.0', ...online)).seq, 3)
  await signers.must('ci', 'join', join, ...online)
  const { seq } = await signers.must(
    'ci',
    'propose',
    'file:r.pack',
    '--kind',
    'code',
    '-o',
    'file:ci.req'
  )
  t.is(seq, 3)
})

test('seed downloads lost trees although their folder has changed', options, async (t) => {
  const { signers, peer, authority, online } = await restore(t)
  const cli = signers.person('a')
  for (const name of ['store', 'cache']) rmSync(`${cli.home}/${name}`, { recursive: true })
  const stop = await cli.start('seeding', 'seed', ...online)
  const trees = authority.trustState.releases.map(({ body }) => body.artifacts[0]!.tree)
  await waitFor('both trees', () => trees.every((tree) => peer.store.holders(tree) === 1))
  await stop()
  t.is((await signers.run('a', 'export', '1.0.0', '-o', 'file:r.bundle')).exit, 0)
})

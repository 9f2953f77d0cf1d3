// A job hears only after it has published that another has used the same number.
import test, { type TestContext } from 'brittle'
import { cpSync } from 'node:fs'
import { noop } from '../../../../lib/core/base/noop.ts'
import { encodeStatement } from '../../../../lib/core/records/authority/statement.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { realRandom } from '../../../../lib/host/system/random.ts'
import { createPublisher } from '../../../../lib/publisher/api/publisher.ts'
import { pathsInHome } from '../../../../lib/publisher/context.ts'
import { PublisherPeer } from '../../../../lib/publisher/network/publisher-peer.ts'
import { resolveReleaseArgument } from '../../../../lib/publisher/home/release-argument.ts'
import { requireAuthority } from '../../../../lib/publisher/trust-store.ts'
import {
  errorOf,
  InProcessCli,
  InProcessSigners,
  loopback,
  useFastKeyDerivation
} from '../../../support/cli/in-process-cli.ts'
import { waitFor } from '../../../support/wait.ts'

useFastKeyDerivation()
const options = { timeout: 240_000 }
const fast = ['--plan', 'fast', '--no-patches']

const contextOf = (home: string) => ({
  disk: realDisk(),
  clock: realClock(),
  random: realRandom(),
  paths: pathsInHome(home)
})

/** Signer `a` and a peer have release 1. A copy of the home has published the rival, offline. */
async function setUp(t: TestContext) {
  const signers = await InProcessSigners.solo(t, '--open')
  const { home, passphrase } = signers.person('a')
  await signers.must('a', 'release', 'file:build', ...fast, '--alone')
  for (const copy of ['peer', 'rival']) cpSync(home, signers.file(copy), { recursive: true })
  const rival = new InProcessCli(signers.file('rival'), passphrase)
  const publishRival = async (version: string): Promise<void> => {
    signers.writeBuild('other', version)
    await rival.must('release', signers.file('other'), ...fast, '--alone')
  }
  await publishRival('2.0.0')
  signers.writeBuild('build', '3.0.0')

  const authority = await requireAuthority(contextOf(signers.file('peer')))
  const peer = new PublisherPeer(contextOf(signers.file('peer')), authority, { log: noop })
  t.teardown(() => peer.close(), { order: -1 })
  await peer.ready()
  const local = { peers: [], bootstrap: 'none', host: '127.0.0.1', port: null } as const
  await peer.connect({ network: { ...local, identity: null }, feeds: true })
  const address = peer.gossip?.address() ?? ''
  const numbers = (): string =>
    authority.trustState.releases
      .map(({ body }) => `${body.seq}:${body.label}`)
      .toSorted()
      .join(' ')
  return {
    signers,
    authority,
    publishRival,
    numbers,
    online: [...loopback, '--peers', address],
    api: createPublisher({ home, network: { peers: [address], bootstrap: [], host: local.host } }),
    passphrase,
    /** Gives the peer the rival's releases, once it has the job's. */
    deliverRival: async (): Promise<void> => {
      await waitFor("the job's release", () => numbers().includes('2:3.0.0'))
      const { trustState } = await requireAuthority(contextOf(rival.home))
      for (const { statement } of trustState.releases.toReversed())
        await authority.intake(encodeStatement(statement), 'test')
    },
    copyThird: async (): Promise<void> => {
      await waitFor('the next number', () => numbers().includes('3:3.0.0'))
      await peer.store.fetchCore(authority.trustState.releases[0]!.body.artifacts[0]!.tree)
    }
  }
}

const codeOf = (call: Promise<unknown>) => call.catch(({ code }: { code: string }) => code)
const settled = '1:1.0.0 2:2.0.0 2:3.0.0 3:3.0.0'

test('the later job publishes its files again', options, async (t) => {
  const { signers, authority, online, numbers, deliverRival, copyThird } = await setUp(t)
  const job = signers.must('a', 'release', 'file:build', ...fast, ...online, '--seeds', '1')
  await deliverRival()
  await copyThird()
  const { release, seq, copies, published } = await job
  t.alike([seq, copies, published, numbers()], [3, 1, true, settled])
  t.is(toZ32(resolveReleaseArgument(authority.trustState, '3.0.0')), release, 'its label names it')
})

test('a job that is overtaken says so, and publishes nothing more', options, async (t) => {
  const { signers, online, numbers, publishRival, deliverRival } = await setUp(t)
  await publishRival('2.0.1')
  const job = signers.run('a', 'release', 'file:build', ...fast, ...online, '--wait', '-y')
  await deliverRival()
  const result = await job
  t.is(result.exit, 17)
  t.ok(/"3.0.0" was replaced by \w+ "2.0.1"/.test(errorOf(result)), errorOf(result))
  t.is(numbers(), '1:1.0.0 2:2.0.0 2:3.0.0 3:2.0.1')
})

test('commit names the command that settles the clash', options, async (t) => {
  const { signers, online, numbers, deliverRival, copyThird } = await setUp(t)
  await signers.propose('a', 'r', '--plan', 'fast')
  await signers.must('a', 'sign', 'file:r.req', '-o', 'file:r.sig')
  const job = signers.run('a', 'commit', 'file:r.req', 'file:r.sig', ...online, '-y')
  await deliverRival()
  const result = await job
  t.is(result.exit, 17)
  const [, id = ''] = /same number as .* run: ota-publish release (\w+)/.exec(errorOf(result)) ?? []
  const promoted = await signers.run('a', 'promote', id, '--to', 'beta', '--alone', '-y')
  t.ok(errorOf(promoted).includes('nodes did not install it'), errorOf(promoted))

  const again = signers.must('a', 'release', id, ...online, '--seeds', '1')
  await copyThird()
  t.alike([(await again)['seq'], numbers()], [3, settled])
})

test('a program is told of the clash, or signs again', options, async (t) => {
  const { signers, api, passphrase, numbers, deliverRival, copyThird } = await setUp(t)
  const request = await api.propose(await api.pack(signers.file('build')), { plan: 'fast' })
  const signatures = [await api.sign(request, { passphrase })]
  const committed = codeOf(api.commit(request, signatures, { seeds: 1 }))
  await deliverRival()
  t.is(await committed, 'STALLED')
  const events: string[] = []
  const { home } = signers.person('a')
  const network = { bootstrap: [], host: '127.0.0.1' }
  const seeder = await createPublisher({
    home,
    network,
    onEvent: ({ text }) => events.push(text)
  }).seed()
  await seeder.close()
  t.ok(
    events.some((text) => text.includes('have the same number')),
    'a seeder warns'
  )
  const wrong = { signAgain: { passphrase: 'another one' } }
  t.is(await codeOf(api.wait(request.id, wrong)), 'STALLED', 'no other code: it is published')

  const again = api.commit(request, signatures, { seeds: 1, signAgain: { passphrase } })
  await copyThird()
  t.not((await again).id, request.id)
  t.is(numbers(), settled)
})

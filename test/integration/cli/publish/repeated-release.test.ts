// A command that is repeated after its home was lost supplies the release that is already published.
import test, { type TestContext } from 'brittle'
import { rmSync } from 'node:fs'
import { noop } from '../../../../lib/core/base/noop.ts'
import { ReleaseStore } from '../../../../lib/net/feed/release-store.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { realRandom } from '../../../../lib/host/system/random.ts'
import { createPublisher } from '../../../../lib/publisher/api/publisher.ts'
import { pathsInHome } from '../../../../lib/publisher/context.ts'
import { requireAuthority } from '../../../../lib/publisher/trust-store.ts'
import { releaseCores } from '../../../../lib/core/records/authority/privacy.ts'
import { useFastKeyDerivation, loopback } from '../../../support/cli/in-process-cli.ts'
import { PrivateTeam } from '../../../support/cli/private-team.ts'

useFastKeyDerivation()

/** Returns two steps on the cores of the release that is now the newest. */
async function newestCores(t: TestContext, team: PrivateTeam) {
  const [disk, clock, random] = [realDisk(), realClock(), realRandom()]
  const paths = pathsInHome(team.person('a').home)
  const { trustState } = await requireAuthority({ disk, clock, random, paths })
  const cores = releaseCores(trustState.releases[0]!.body)
  const withStore = async (use: (store: ReleaseStore) => Promise<unknown>): Promise<void> => {
    const store = new ReleaseStore(clock, random, noop, { disk, folder: paths.store })
    await store.ready()
    try {
      await use(store)
    } finally {
      await store.close()
    }
  }
  return {
    /** Leaves the statements and the earlier trees, which a new home gets from peers. */
    async lose(): Promise<void> {
      await withStore((store) => Promise.all(cores.map((core) => store.drop(core))))
      for (const path of [paths.packs, `${paths.home}/cache`])
        rmSync(path, { recursive: true, force: true })
    },
    async expectStored(what: string): Promise<void> {
      await withStore(async (store) => {
        for (const core of cores) t.ok(await store.hasWhole(core), what)
      })
    }
  }
}

for (const privacy of ['public', 'private']) {
  test(`a repeated ${privacy} release is seeded again`, { timeout: 240_000 }, async (t) => {
    const team = await PrivateTeam.create(t)
    if (privacy === 'private') await team.initSolo()
    else await team.must('a', 'init', '--name', 'demo', '--solo', '--open', ...loopback)
    await team.release('1')
    const second = await team.release('2')
    const cores = await newestCores(t, team)

    await cores.lose()
    t.is(await team.release('2'), second)
    await cores.expectStored('by the command')

    const { home, passphrase } = team.person('a')
    const api = createPublisher({ home, network: false, decryptWith: { passphrase } })
    await cores.lose()
    const request = await api.propose(await api.pack(team.file('site')), { plan: 'fast' })
    const signature = await api.sign(request, { passphrase })
    await api.commit(request, [signature])
    await cores.expectStored('by a program that publishes the files again')

    const repeat = await newestCores(t, team)
    await repeat.lose()
    await api.pack(team.file('site'))
    await api.commit(request, [signature])
    await repeat.expectStored('by a program that commits the request again')
  })
}

test('a repeated private rollback is encrypted again', { timeout: 240_000 }, async (t) => {
  const team = await PrivateTeam.create(t)
  await team.initSolo()
  const first = await team.release('1')
  await team.release('2')
  const { release } = await team.must('a', 'rollback', '--to', first, '--alone')
  const cores = await newestCores(t, team)
  await cores.lose()
  t.is((await team.must('a', 'rollback', '--to', first, '--alone'))['release'], release)
  await cores.expectStored('from the release that it returns to')
})

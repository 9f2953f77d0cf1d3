import test from 'brittle'
import { current, lastRelease, released, releases, sampleOf } from './builds.ts'
import { assertContract } from '../../support/compat/contract.ts'
import { readHomes, restoreHomes, scenarioArchive } from './homes.ts'
import { at, Workspace } from './workspace.ts'

for (const release of sampleOf(releases)) {
  test(
    `homes, keys and bundles of ${release.name} open and work, also after a return to the last release`,
    { timeout: 540_000 },
    async (t) => {
      const w = new Workspace()
      t.teardown(() => w.close())
      restoreHomes(w, scenarioArchive(release))
      assertContract(t, `${release.fixtures}homes.json`, await readHomes(w, current))

      t.is(w.read('node/daemon/format'), '1\n')

      // As after a failed self-update, and its repetition.
      for (const build of [await released(lastRelease), current]) {
        await w.stop('node')
        await w.start(build.root, 'node')
        await w.settled('node', { 'running.label': '2.0.0', 'app.health': 'well' })
        t.is(await w.app('node', '/2'), 'second')
      }

      await w.node(current, 'rollback')
      await w.settled('node', { 'running.label': '1.0.0' })
      t.is(await w.app('node', '/2'), 'second', 'rollback keeps the data')

      const succeeds = (lines: unknown[], what: string): void =>
        t.is(at(lines.at(-1), 'ok'), true, what)
      succeeds(await w.publish(current, 'verify @r2.req @r2.sig'), 'request and signature')
      succeeds(await w.publish(current, 'keys import @signer.key --home @other'), 'exported key')
      succeeds(await w.publish(current, 'propose @x64.pack --kind code -o @again.req'), 'pack file')
      await w.release(current, 5)
      succeeds(await w.node(current, 'import @r5.bundle'), 'release signed with the old key')
      succeeds(await w.node(current, 'join @fleet.invite --slot 1 --home @fresh'), 'invite')
      succeeds(await w.node(current, 'import @r2.bundle --home @fresh'), 'bundle')
    }
  )
}

import test from 'brittle'
import { assertContract } from '../../support/compat/contract.ts'
import { enterOwnNetwork } from '../../support/own-network.ts'
import { current, released, releaseC0fb483 } from './builds.ts'
import { restoreHomes } from './homes.ts'
import { readServers, serverArchive, startServers, stopServers } from './servers.ts'
import { Workspace } from './workspace.ts'

const skip = process.arch !== 'x64' || !enterOwnNetwork(['ip', 'runc', 'slirp4netns'])

test(
  'services of c0fb483 with private releases, persistent paths and a container open and work',
  { skip, timeout: 540_000 },
  async (t) => {
    const w = new Workspace()
    t.teardown(() => w.close())
    restoreHomes(w, serverArchive(releaseC0fb483))
    assertContract(t, 'c0fb483/server-homes.json', await readServers(w, current))

    await stopServers(w)
    t.alike(
      await startServers(w, await released(releaseC0fb483)),
      ['3-12-12-hello-4711', '112'],
      'the old daemon runs what the new one installed'
    )
  }
)

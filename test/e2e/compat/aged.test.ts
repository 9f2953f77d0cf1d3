import test from 'brittle'
import { assertContract } from '../../support/compat/contract.ts'
import { enterOwnNetwork } from '../../support/own-network.ts'
import { agedArchive, readAged } from './aged.ts'
import { current, lastRelease, release2bd17c2, released } from './builds.ts'
import { restoreHomes } from './homes.ts'
import { Workspace } from './workspace.ts'

test(
  'variables, merged revocations and retired channels of 2bd17c2 open and work',
  { skip: !enterOwnNetwork(['ip']), timeout: 540_000 },
  async (t) => {
    const w = new Workspace()
    t.teardown(() => w.close())
    restoreHomes(w, agedArchive(release2bd17c2))
    assertContract(t, '2bd17c2/aged-homes.json', await readAged(w, current))

    await w.stop('one')
    await w.start((await released(lastRelease)).root, 'one')
    await w.settled('one', { 'app.health': 'well' })
    t.ok((await w.app('one', '/')).includes('second-token'), 'the last release opens the home too')
  }
)

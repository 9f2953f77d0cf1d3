import { readFileSync } from 'node:fs'
import test from 'brittle'
import { assertContract } from '../../support/compat/contract.ts'
import { enterOwnNetwork } from '../../support/own-network.ts'
import { current, release710d1f8 } from './builds.ts'
import { fleetArchive, readFleet, recordedVerdicts } from './fleet.ts'
import { restoreHomes } from './homes.ts'
import { Workspace } from './workspace.ts'

test(
  'verdicts, kept invites and saved peers of 710d1f8 open and work',
  { skip: !enterOwnNetwork(['ip']), timeout: 540_000 },
  async (t) => {
    const w = new Workspace()
    t.teardown(() => w.close())
    restoreHomes(w, fleetArchive(release710d1f8))
    const verdicts = recordedVerdicts(readFileSync(w.path('one/evidence')))
    t.is(verdicts.length >= 4, true, `${verdicts.length} verdicts: two nodes judged two releases`)
    assertContract(t, '710d1f8/fleet-homes.json', await readFleet(w, current))

    const learned = readFileSync(w.path('fresh/evidence'))
    t.is(verdicts.filter((wire) => !learned.includes(wire)).length, 0, 'a new node keeps them all')
  }
)

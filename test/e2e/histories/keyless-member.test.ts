/** Whole nodes whose reading is a count of their own signatures. The first to upgrade has no keys. */
import test from 'brittle'
import { MINUTE } from '../../../lib/core/base/units.ts'
import { withKeylessFirst } from '../../support/histories/signing-world.ts'

test('after a member without keys, a release that never signs reaches one validator', async (t) => {
  const world = await withKeylessFirst(1, {})
  await world.pass(30 * MINUTE)
  const [first] = world.startsMs.keys()
  t.alike([first, world.validatorsReached], [world.fleet.keyless[0], 1])
  t.is((await world.progress()).state, 'halted')
})

/** A worse reading suspends a pass, and one member tests the old version unless the change is general. */
import test from 'brittle'
import { MINUTE } from '../../../lib/core/base/units.ts'
import { skipEncryption } from '../../support/daemon/skip-encryption.ts'
import { playLaterCanary, playWorseReading } from '../../support/histories/worse-history.ts'

test('readings that fall after a pass', { timeout: 5 * MINUTE }, async (t) => {
  t.teardown(skipEncryption())
  for (let seed = 1; seed <= 16; seed++) t.is(await playWorseReading(seed), null, `seed ${seed}`)
})

test(
  'readings that are worse from the start on a later canary',
  { timeout: 5 * MINUTE },
  async (t) => {
    t.teardown(skipEncryption())
    for (let seed = 1; seed <= 6; seed++) t.is(await playLaterCanary(seed), null, `seed ${seed}`)
  }
)

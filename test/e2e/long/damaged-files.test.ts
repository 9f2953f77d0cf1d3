import test from 'brittle'
import { damageEachFile } from '../../support/daemon/damage/each-file.ts'

test('a node recovers from damage to each file of its home', { timeout: 1_800_000 }, async (t) => {
  await damageEachFile(t)
})

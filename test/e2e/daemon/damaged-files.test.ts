import test from 'brittle'
import { damageEachFile } from '../../support/daemon/damage/each-file.ts'

test(
  'a node recovers from damage to a seeded sample of its files',
  { timeout: 300_000 },
  async (t) => {
    await damageEachFile(t, 6)
  }
)

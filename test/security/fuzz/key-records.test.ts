import test from 'brittle'
import { keyTargets } from './key-records.ts'
import { fuzz } from './run.ts'

// A short run. `npm run suite -- trust --of keys --seed X` does 100,000.
test('1,500 mutated key records and envelopes cause no crash and yield no wrong key', async (t) => {
  const report = await fuzz({ seed: 'npm test', runs: 1_500, of: keyTargets })
  t.alike(report.failures, [])
  t.is(report.byTarget.size, keyTargets.length, 'every target ran')
  t.alike([...report.refusals.keys()].toSorted(), ['NOT_CANONICAL', 'NO_KEY', 'OVER_LIMIT'])
  t.ok(report.lawful > 0, 'some changes get past the decoders')
})

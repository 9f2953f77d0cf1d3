/** Fuzzes the artifact decoders. */
import test from 'brittle'
import { EXIT } from '../../../lib/core/base/error-codes.ts'
import { artifactTargets, fuzz } from './run.ts'

/** A short run for the regular suite; `npm run suite -- artifact --seed X` runs 100,000. */
const runs = 1_500

test('S31 S32 S33 S34 mutated artifact data never yields a different tree', async (t) => {
  const seed = process.env['TEST_SEED'] ?? '1'
  t.comment(`seed ${seed}`)
  for (const runSeed of ['npm test', seed]) {
    const report = await fuzz({ seed: runSeed, runs, of: artifactTargets })
    for (const { run, target, what, why, hex } of report.failures) {
      t.fail(`seed ${runSeed}, run ${run}, ${target}, ${what}: ${why}; bytes ${hex}`)
    }
    t.is(report.failures.length, 0)
    t.is(report.byTarget.size, artifactTargets.length, 'every target was exercised')
    for (const code of ['PATCH_FAILED', 'BAD_TREE', 'HASH_MISMATCH', 'LENGTH_EXCEEDED'] as const) {
      t.ok((report.refusals.get(code) ?? 0) > 10, `${code} ${report.refusals.get(code)}`)
    }
    for (const code of report.refusals.keys()) t.ok(code in EXIT, code)
    t.ok(report.lawful > 0, 'some changes leave the tree as it was signed')
    t.comment([...report.refusals].map(([code, times]) => `${code} ${times}`).join(', '))
  }
})

// A copy of a publisher's store must not be used, because it would fork the feeds.
import test from 'brittle'
import { cpSync, rmSync } from 'node:fs'
import {
  InProcessCli,
  InProcessSigners,
  useFastKeyDerivation
} from '../../../support/cli/in-process-cli.ts'
import { errorOf, hintOf } from '../../../support/cli/signers.ts'

useFastKeyDerivation()

test('a copied store fails with STORE_MOVED, and the original still works', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'], '--open')
  signers.writeBuild('build', '1.0.0')
  const home = signers.person('a').home
  cpSync(home, signers.file('copy'), { recursive: true })
  const copy = new InProcessCli(signers.file('copy'), 'pass phrase of a')
  await signers.propose('a', 'r1')
  const answers = await signers.sign('r1', 'a')
  const commit = ['commit', signers.file('r1.req'), ...answers, '--alone', '-y']
  await copy.must('pack', signers.file('build'), '-o', signers.file('copy.pack'))
  const refused = await copy.run(...commit, '--json')
  t.is(refused.exit, 30)
  t.is(refused.lines.at(-1)?.code, 'STORE_MOVED')
  t.is(
    errorOf(refused),
    'open the core store: it was copied or moved, and a copy would fork its feeds'
  )
  t.ok(hintOf(refused).startsWith('use the original location'))
  t.is((await signers.run('a', ...commit)).exit, 0, 'the original is not touched')

  // Without its cores, the copy must learn its feed length from peers before appending.
  rmSync(signers.file('copy/store/cores'), { recursive: true })
  const behind = await copy.run(...commit, '--json')
  t.is(behind.lines.at(-1)?.code, 'EQUIVOCATION', errorOf(behind))
  t.ok(errorOf(behind).includes('an append would fork it'))
})

// A copied publisher home works, but does not append to a feed that may be outdated.
import test from 'brittle'
import { cpSync, rmSync } from 'node:fs'
import {
  InProcessCli,
  InProcessSigners,
  useFastKeyDerivation
} from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

test('a copied home commits offline without forking the feed', async (t) => {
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
  const feedsOf = async (cli: InProcessCli) => (await cli.must(...commit))['feeds']
  t.ok((await copy.run(...commit)).stderr.includes('no peer was asked, so this home may lack'))
  t.is(await feedsOf(copy), 0)
  t.is(await feedsOf(signers.person('a')), 1, 'the original is not touched')

  rmSync(signers.file('build'), { recursive: true })
  cpSync(home, signers.file('moved'), { recursive: true })
  const moved = new InProcessCli(signers.file('moved'), 'pass phrase of a')
  t.is((await moved.run('export', '-o', signers.file('r1.bundle'))).exit, 0, 'trees are kept')

  rmSync(`${home}/store`, { recursive: true })
  t.is(await feedsOf(signers.person('a')), 0, 'a lost store does not restart the feed')
})

// Tests what signers are told about a release that needs a newer installer.
import test from 'brittle'
import { InProcessSigners, useFastKeyDerivation } from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

test("a co-signer's review names the installer, and who ignores it", async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a', 'b'], '--root', '2', '--release', '2')
  signers.writeBuild('build', '1.0.0', { requires: { installer: '2.1' } })
  await signers.propose('a', 'r1')
  const { stdout } = await signers.run('b', 'review', 'file:r1.req')
  t.ok(/installer +2\.1 or newer; other installations keep their version/.test(stdout), stdout)
  t.absent(/unknown field|older nodes keep/.test(stdout))
})

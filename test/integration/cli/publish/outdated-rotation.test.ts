import { cpSync } from 'node:fs'
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { realRandom } from '../../../../lib/host/system/random.ts'
import { keptInvitesOf } from '../../../../lib/core/trust/revocations.ts'
import { openIdentity } from '../../../../lib/net/replica/identity.ts'
import { readInvite } from '../../../../lib/core/trust/z32-file.ts'
import { readRequest } from '../../../../lib/publisher/drafts/request.ts'
import {
  InProcessCli,
  InProcessSigners,
  useFastKeyDerivation
} from '../../../support/cli/in-process-cli.ts'
import { withSeeder, words } from '../../../support/cli/outdated-network.ts'

useFastKeyDerivation()

test('a rotation keeps an invite that only the nodes know of', { timeout: 120_000 }, async (t) => {
  const signers = await InProcessSigners.solo(t)
  await signers.newKeys('next')
  const { home, passphrase } = signers.person('a')
  const other = new InProcessCli(signers.file('other'), passphrase)
  cpSync(home, other.home, { recursive: true })
  await other.must('invite', '--alone', '-o', signers.file('web.invite'))
  const invite = await readInvite(realDisk(), signers.file('web.invite'))
  const ports = { disk: realDisk(), random: realRandom(), nowMs: Date.now() }
  const { membership } = await openIdentity(ports, signers.file('server'), { invite, slot: 0 })
  await withSeeder(other.home, async (address, peer) => {
    peer.gossip?.publish(membership!)
    const rotate = `trust rotate --drop me --add file:next.card -o file:t2.req --peers ${address}`
    await signers.must('a', ...words(rotate))
  })
  const { body } = await readRequest(realDisk(), signers.file('t2.req'))
  const kept = body.tag === 'trust' ? keptInvitesOf(body.trust) : []
  t.alike(
    kept.map((one) => toHex(one.invite)),
    [toHex(invite.invite.invite)]
  )
})

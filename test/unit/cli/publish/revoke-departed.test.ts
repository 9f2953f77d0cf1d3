import { writeFileSync } from 'node:fs'
import test from 'brittle'
import { DAY } from '../../../../lib/core/base/units.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { readInvite } from '../../../../lib/publisher/drafts/invite.ts'
import {
  errorOf,
  hintOf,
  InProcessSigners,
  useFastKeyDerivation
} from '../../../support/cli/in-process-cli.ts'
import { nodePair } from '../../../support/core/statements.ts'

useFastKeyDerivation()

test('revoke --departed counts only the time in which somebody listened', async (t) => {
  const signers = await InProcessSigners.solo(t)
  await signers.must('a', 'invite', '--count', '2', '-o', 'file:web.invite')
  const nowMs = Date.now()
  const nodes = await Promise.all(
    [nowMs, nowMs - 40 * DAY].map(async (seenMs, index) => {
      const name = `web-${index + 1}`
      const { invite } = await readInvite(realDisk(), signers.file(`${name}.invite`))
      const slots = [{ invite: toZ32(invite), slot: 0 }]
      return { key: toZ32(nodePair(index).key), names: [{ name, seenMs }], slots, seenMs }
    })
  )
  const watched = { fleet: { fromMs: nowMs - 7 * DAY, toMs: nowMs } }
  writeFileSync(signers.file('home-a/nodes.json'), JSON.stringify({ v: 1, nodes, watched }))
  const revoke = (span: string) =>
    signers.run('a', 'revoke', '--departed', span, '--alone', '-y', '--json')

  const refused = await revoke('30d')
  t.is(refused.exit, 4)
  t.ok(/web-2.* may have been online/.test(errorOf(refused)), errorOf(refused))
  t.ok(hintOf(refused).endsWith('or use --departed 7d'), hintOf(refused))
  const { lines } = await revoke('7d')
  t.alike(lines.at(-1)?.data['revoked'], [{ invite: nodes[1]?.slots[0]?.invite, slots: [] }])
})

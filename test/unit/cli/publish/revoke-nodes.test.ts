// Tests `revoke` with the nodes that a home remembers.
import { writeFileSync } from 'node:fs'
import test from 'brittle'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { readInvite } from '../../../../lib/publisher/drafts/invite.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { InProcessSigners, errorOf, hintOf } from '../../../support/cli/in-process-cli.ts'
import { cacheDerivedKeys } from '../../../support/key-cache.ts'
import { nodePair } from '../../../support/core/statements.ts'

test('revoke takes the name or key of a node that is gone', async (t) => {
  cacheDerivedKeys()
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'])
  await signers.must('a', 'invite', '--slots', '9', '-o', 'file:demo.invite')
  const invite = toZ32((await readInvite(realDisk(), signers.file('demo.invite'))).invite)
  const names = ['web.example.test', 'twin', 'twin', invite.slice(0, 8), '\u001b[2Jdb']
  const keys = names.map((_, slot) => toZ32(nodePair(slot).key))
  const nodes = names.map((name, slot) => ({
    key: keys[slot],
    names: [{ name, seenMs: 0 }],
    slots: [{ invite, slot }],
    seenMs: 0
  }))
  const path = signers.file('home-a/nodes.json')
  writeFileSync(path, JSON.stringify({ v: 1, nodes }))
  const revoke = (...args: string[]) =>
    signers.run('a', 'revoke', ...args, '--alone', '-y', '--json')

  const twins = await revoke('web.example.test', 'twin')
  t.is(errorOf(twins), '"twin" is ambiguous: 2 nodes match')
  t.is(hintOf(twins), `give one of their keys: ${keys[1]} (twin), ${keys[2]} (twin)`)
  t.ok(errorOf(await revoke(invite.slice(0, 8))).includes('it names an invite and node'))
  t.is(errorOf(await revoke('web-9')), 'no node or invite "web-9" is known')

  const done = await revoke('web.example.test', keys[1]!, keys[4]!.slice(0, 8))
  t.alike(done.lines.at(-1)?.data['revoked'], [{ invite, slots: [0, 1, 4] }])
  t.absent(done.stderr.includes('\u001b'))
  t.is((await revoke('web.example.test')).lines.at(-1)?.code, 'NOTHING_TO_DO')
  t.alike((await revoke('twin')).lines.at(-1)?.data['revoked'], [{ invite, slots: [2] }])

  writeFileSync(path, '{"v":1,"nodes":[{"key":')
  t.is((await revoke(keys[3]!.slice(0, 8))).exit, 2, 'a damaged file counts as empty')
  t.is((await revoke(`${invite}:3`)).exit, 0)
})

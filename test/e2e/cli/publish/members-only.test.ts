// In a members-only network, only a home without a signing key needs an invite.
import test from 'brittle'
import { Signers } from '../../../support/cli/signers.ts'
import { loopback } from '../../../support/cli/in-process-cli.ts'

test('S113 only signers and members can connect', { timeout: 180_000 }, async (t) => {
  const signers = new Signers(await t.tmp())
  const solo = ['--solo', '--memory', '64MiB', '--passphrase-fd', '3']
  const founded = await signers.must('a', 'init', '--name', 'demo', '--access', 'members', ...solo)
  await signers.must('a', 'invite', '-o', 'b.invite', '--passphrase-fd', '3')
  await signers.must('a', 'keys', 'export', '--label', 'me', '-o', 'me.key')
  await signers.must('ci', 'keys', 'import', 'me.key')
  await signers.newKey('c')

  const seeding = await signers.start('a', 'seed', 'seed', ...loopback)
  try {
    const peerFlags = ['--peers', String(seeding.line.data['address']), ...loopback]
    const trustOf = async (home: string, ...flags: readonly string[]) =>
      (await signers.must(home, 'join', String(founded['join']), ...peerFlags, ...flags))['trust']
    t.is(await trustOf('b', '--invite', 'b.invite', '--timeout', '60s'), 1, 'a member')
    t.is(await trustOf('ci', '--timeout', '60s'), 1, 'an imported key, without its passphrase')
    t.is(await trustOf('c', '--timeout', '6s'), null, 'a key that the trust does not list')
  } finally {
    t.is(await seeding.stop(), 143)
  }
})

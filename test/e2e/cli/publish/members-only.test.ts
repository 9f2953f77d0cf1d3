// In a members-only network, publishers need an invite slot too.
import test from 'brittle'
import { Signers } from '../../../support/cli/signers.ts'
import { loopback, errorOf, hintOf } from '../../../support/cli/in-process-cli.ts'

test('S113 only publishers with a slot can connect', { timeout: 180_000 }, async (t) => {
  const signers = new Signers(await t.tmp())
  const solo = ['--solo', '--memory', '64MiB', '--passphrase-fd', '3']
  const founded = await signers.must('a', 'init', '--name', 'demo', '--access', 'members', ...solo)
  const join = String(founded['join'])

  const outside = await signers.run('a', 'seed', ...loopback)
  t.is(errorOf(outside), 'this network accepts connections from members only')
  t.ok(hintOf(outside).includes('--invite FILE'))
  // Separate invites, because two publishers sharing one could pick the same slot.
  for (const label of ['a', 'b']) {
    await signers.must('a', 'invite', '-o', `${label}.invite`, '--passphrase-fd', '3')
  }
  const first = await signers.start('a', 'seed', 'seed', ...loopback, '--invite', 'a.invite')
  t.is(await first.stop(), 143)

  const seeding = await signers.start('a', 'seed', 'seed', ...loopback)
  try {
    const peerFlags = ['--peers', String(seeding.line.data['address']), ...loopback]
    const member = ['--invite', 'b.invite', '--timeout', '60s']
    t.is(
      (await signers.must('b', 'join', join, ...peerFlags, ...member))['trust'],
      1,
      'the slot was kept'
    )
    const nonMember = await signers.run(
      'c',
      'join',
      join,
      ...peerFlags,
      '--timeout',
      '6s',
      '--json'
    )
    t.not(nonMember.lines.at(-1)?.data['trust'], 1, 'a non-member receives nothing')
  } finally {
    t.is(await seeding.stop(), 143)
  }
})

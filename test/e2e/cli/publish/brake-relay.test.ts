// Tests how a brake signed offline reaches other publishers.
import test from 'brittle'
import { Signers } from '../../../support/cli/signers.ts'
import { loopback, errorOf } from '../../../support/cli/in-process-cli.ts'

test(
  'a brake signed offline is relayed by seed and stored by the receiver',
  {
    timeout: 240_000
  },
  async (t) => {
    const signers = new Signers(await t.tmp())
    const join = await signers.createSoloNetwork('a')
    signers.writeBuild('build', '1.0.0')
    const release = await signers.propose('r1.req')
    await signers.sign('a', 'r1.req', 'r1.sig')
    await signers.must('a', 'commit', 'r1.req', 'r1.sig', '--alone')
    const short = release.slice(0, 8)
    const brake = ['brake', short, '--reason', 'data-loss: rows vanish', '--passphrase-fd', '3']
    const offline = ['--bootstrap', 'none', '--timeout', '1s']
    const undelivered = await signers.run('a', ...brake, ...offline, '-y', '--json')
    t.is(undelivered.exit, 75)
    t.is(undelivered.lines.at(-1)?.code, 'NO_PEERS', 'stored locally only')
    t.ok(
      /^brake \w{8} is signed and stored locally, but no peer responded$/.test(errorOf(undelivered))
    )

    const seeding = await signers.start('a', 'seed', 'seed', ...loopback)
    try {
      const peerFlags = [
        '--peers',
        String(seeding.line.data['address']),
        ...loopback,
        '--timeout',
        '60s'
      ]
      await signers.must('b', 'join', join, ...peerFlags)
      const watched = await signers.must('b', 'watch', '--once', ...peerFlags)
      const rows = watched['rollouts'] as readonly { braked: boolean; brakes: { note: string }[] }[]
      t.alike(
        rows.map(({ braked, brakes }) => [braked, brakes[0]?.note]),
        [[true, 'rows vanish']]
      )
    } finally {
      t.is(await seeding.stop(), 143)
    }
    const log = await signers.run('b', 'log')
    t.ok(/brake .* live .*data-loss: "rows vanish"/.test(log.stdout), 'offline again')
  }
)

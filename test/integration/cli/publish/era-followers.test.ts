// What the signers of an era are told about followers, which are in no census.
import test from 'brittle'
import { subscribe } from '../../../../lib/library/subscribe/subscribe.ts'
import {
  InProcessSigners,
  jsonLines,
  loopback,
  useFastKeyDerivation
} from '../../../support/cli/in-process-cli.ts'
import { socketTimeout } from '../../../support/library/subscription-helpers.ts'

useFastKeyDerivation()

test('era date warns of followers, and its result is the first line', socketTimeout, async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  const { join } = await signers.must('a', 'init', '--name', 'demo', '--solo', ...loopback)
  signers.writeBuild('build', '1.0.0')
  await signers.must('a', 'release', 'file:build', '--alone')
  await signers.must('a', 'era', 'announce', 'mesh-2', '-o', 'file:era.req', '--alone')
  const seed = signers.person('a').launch('seed', '--json', ...loopback)
  t.teardown(async () => void (await seed.stop()), { order: -1 })
  await seed.until('"address"')
  const address = String(jsonLines(seed.output())[0]?.data['address'])

  const follower = subscribe({
    network: String(join),
    folder: signers.file('follower'),
    host: '127.0.0.1',
    bootstrap: [],
    peers: [address],
    shareStatus: true
  })
  t.teardown(() => follower.close(), { order: -2 })
  while (follower.releases().length === 0) await follower.once('release')
  follower.running(follower.releases()[0]!.id)

  const online = [...loopback, '--peers', address]
  await signers.must('b', 'join', String(join), ...online, '--timeout', '60s')
  const isListed = async () =>
    /"follower":true/.test((await signers.run('b', 'nodes', '--json', ...online)).stdout)
  while (!(await isListed()));

  const date = ['era', 'date', 'mesh-2', '--at', '8d', '--force', '-o', 'file:date.req']
  // Without members, the command waits for a census until its time limit.
  const flags = ['--json', '--timeout', '15s', ...online]
  const { exit, lines, stderr } = await signers.run('b', ...date, ...flags)
  t.is(exit, 0, stderr)
  t.ok(stderr.includes('warning: for 1 of 1 follower, support of mesh-2 is unknown'), stderr)
  t.is(lines[0]?.tag, 'era-date')
  const { total, unknown } = lines[0]!.data['followers'] as { total: number; unknown: number }
  t.alike({ total, unknown }, { total: 1, unknown: 1 })
})

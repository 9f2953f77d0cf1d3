// Queries a real daemon on loopback, then inspects its home after it has stopped.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import type { TrustDump } from '../../../lib/daemon/trust-dump/types.ts'
import type { StatusView } from '../../../lib/daemon/node/views/views.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { LoopbackPublisher } from '../../support/library/loopback-publisher.ts'
import { runNodeCli, type NodeCliResult } from '../../support/cli/node-cli.ts'
import { binPath } from '../../support/paths.ts'
import { until } from '../../support/wait.ts'
import { readStatus } from '../../support/daemon/running-node.ts'

const bin = binPath('ota-node')
const apps = 'fixtures/apps/good'

/** Starts `ota-node run` with the publisher as its only peer. Stopped at teardown. */
function start(t: TestContext, home: string, publisher: LoopbackPublisher): () => Promise<void> {
  const networkFlags = [
    '--network',
    publisher.join,
    '--peers',
    publisher.address,
    '--bootstrap',
    'none'
  ]
  const args = ['run', '--home', home, ...networkFlags, '--host', '127.0.0.1', '--level', 'auto']
  const child = spawn(process.execPath, [bin, ...args], { stdio: 'ignore' })
  const stop = async (): Promise<void> => {
    if (child.exitCode !== null || child.signalCode !== null) return
    const closed = once(child, 'close')
    child.kill('SIGTERM')
    await closed
  }
  t.teardown(stop, { order: 0 })
  return stop
}

/** Polls the status until it matches. Relies on the test timeout. */
async function untilStatus(home: string, matches: (status: StatusView) => boolean): Promise<void> {
  const isReached = async (): Promise<boolean> => {
    const status = await readStatus(home).catch(() => null)
    return status !== null && matches(status)
  }
  await until(isReached, 100)
}

function dumpIn({ lines }: NodeCliResult): TrustDump {
  return lines.find(({ tag }) => tag === 'trust')?.data as unknown as TrustDump
}

test('queries work against a running daemon, and against its files once it stops', async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const files: Record<string, string> = {}
  for (const name of await readdir(apps)) files[name] = await readFile(join(apps, name), 'utf8')
  const release = await publisher.release(1, files)
  const home = join(await t.tmp(), 'home')
  const stop = start(t, home, publisher)
  await untilStatus(home, ({ running }) => running?.label === '1.0.1')
  const query = async (...args: readonly string[]): Promise<NodeCliResult> =>
    await runNodeCli([...args, '--home', home, '--json'])

  const status = await query('status')
  t.is(status.exit, 0, status.stderr)
  t.alike(status.final?.data['freshness'], { state: 'none', ageMs: null, claim: null })
  t.is(status.final?.data['slot'], null, 'there is no slot without an invite')
  const textStatus = await runNodeCli(['status', '--long', '--home', home])
  t.ok(/^freshness +none: /m.test(textStatus.stdout))
  t.ok(/^trust +1, expires .* 36[34] days left$/m.test(textStatus.stdout))

  const none = await query('check')
  t.alike([none.exit, none.final?.code], [4, 'NOTHING_TO_DO'])

  const why = await runNodeCli(['why', release.name.slice(0, 8), '--long', '--home', home])
  t.is(why.exit, 0)
  t.ok(why.stdout.split('\n').filter((line) => line.includes('not reached yet')).length <= 2)
  t.ok(/^place \d+\.\d % of the order$/m.test(why.stdout))
  t.ok(/^ {2}ok {2}seed {2}[0-9a-f]{64}$/m.test(why.stdout))
  t.ok(/^ {2}ok {2}place [0-9a-f]{16} {2}of node [a-z0-9]{52}$/m.test(why.stdout))

  const live = dumpIn(await query('trust'))
  t.is(live.source, 'daemon')
  t.is(live.channels[0]?.releases[0]?.release, release.name)
  t.is(live.feeds[0]?.state, 'reading')

  t.is((await query('hold')).exit, 0)
  const heldStatus = await query('status')
  t.alike([heldStatus.exit, heldStatus.final?.code], [17, 'HELD'])
  const second = await publisher.release(2, { ...files, 'note.txt': 'two' })
  const fresh = await query('check')
  t.is(fresh.exit, 0, fresh.stderr)
  t.is(fresh.final?.data['newest'], second.name, 'a held node still reports new releases')

  await stop()
  const dump = dumpIn(await query('trust'))
  t.is(dump.source, 'files')
  t.is(dump.network.id, toZ32(publisher.network.id))
  t.is(dump.feeds[0]?.state, 'unknown')
  const verified = await runNodeCli(['verify', home, '--json'])
  t.is(verified.exit, 0, 'the whole home verifies')
  const tree = await runNodeCli(['verify', join(home, 'versions', release.name), '--json'])
  t.is(tree.exit, 0, tree.stderr)
})

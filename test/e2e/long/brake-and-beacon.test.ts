// Tests brakes and freshness beacons against real nodes.
import test from 'brittle'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import type { Member } from '../../demo/fleet.ts'
import { environment, publish, tryPublish, type DemoSigner } from '../../demo/processes.ts'
import {
  installFirst,
  isSettled,
  writeAppRelease,
  createTestFleet,
  plan,
  runs,
  until,
  runNodeCommand as say
} from '../../support/fleet/test-fleet.ts'
import { binPath } from '../../support/paths.ts'

test('a single-key brake stops nodes until a quorum lifts it', { timeout: 300_000 }, async (t) => {
  const testbed = await createTestFleet(t, 3)
  const { ceremony, fleet } = testbed
  const [first, second] = [
    await writeAppRelease(testbed, '1.0.0'),
    await writeAppRelease(testbed, '2.0.0')
  ]
  await installFirst(testbed, first)
  // One node seeds the release; the others are held until the brake arrives.
  const others = fleet.members.slice(1)
  for (const member of others) await say(member, 'hold')
  const release = await ceremony.release(second, { plan, seeds: 1 })
  const short = release.slice(0, 8)
  const signer = ceremony.person(0)

  const reason = ['--reason', 'outage: it loses requests', '--for', '2h', '--reach', '2']
  const key = ['--key', 'signer-a', '--passphrase-fd', '3', '--timeout', '30s']
  const braked = await publish(signer, ['brake', short, ...reason, ...key, ...ceremony.network])
  t.ok(Number(braked.data['peers']) >= 2)
  const id = String(braked.data['brake'])
  await until(fleet, 'the brake on every node', async () => {
    const answers = await Promise.all(others.map((item) => say(item, 'why', short)))
    return answers.every(({ final }) => final?.data['first'] === 'brake')
  })
  const why = await say(others[0]!, 'why', short)
  t.is(why.final?.data['state'], 'waiting')
  t.ok(JSON.stringify(why.final?.data).includes('signer-a'), 'the key is reported')
  t.ok(JSON.stringify(why.final?.data).includes('outage'), 'the reason is reported')
  for (const member of others) await say(member, 'unhold')

  const twice = await tryPublish(signer, ['brake', short, ...reason, ...key, ...ceremony.network])
  t.is(twice.exit, 3)
  const watched = await publish(signer, ['watch', '--once', ...ceremony.network])
  const [row] = watched.data['rollouts'] as [{ braked: boolean; brakes: { id: string }[] }]
  t.alike([row.braked, row.brakes.map((item) => item.id)], [true, [id]])
  await fleet.refresh()
  t.ok(others.every(runs(first)), 'no node has started the release')

  const resume = join(ceremony.file('resume.req'))
  const resumeArgs = ['resume', short, '--lift', id.slice(0, 8), '-o', resume]
  const { data } = await publish(signer, resumeArgs)
  t.alike(data['lifts'], [id])
  const answers: string[] = []
  for (const [index, letter] of ['a', 'b'].entries()) {
    const label = ['--key', `signer-${letter}`, '--passphrase-fd', '3']
    const answer = ceremony.file(`resume.${letter}.sig`)
    await publish(ceremony.person(index), ['sign', resume, ...label, '-o', answer])
    answers.push(answer)
  }
  await publish(signer, ['commit', resume, ...answers, '--timeout', '30s', ...ceremony.network])
  await until(fleet, 'the rollout after the brake', () => fleet.members.every(isSettled(second)))
})

test('a beacon process makes a node fresh and exits on SIGINT', { timeout: 300_000 }, async (t) => {
  const testbed = await createTestFleet(t, 1)
  const { ceremony, fleet } = testbed
  await installFirst(testbed, await writeAppRelease(testbed, '1.0.0'))
  const [node] = fleet.members as [Member]
  t.is(await freshnessOf(node), 'none', 'the trust lists no beacon')

  const signer = ceremony.person(0)
  const t2 = ceremony.file('t2.req')
  const added = ['--add', `beacon=${ceremony.file('signer-c.card')}`]
  await publish(signer, ['trust', 'propose', ...added, '-o', t2])
  const answers: string[] = []
  for (const [index, letter] of ['a', 'b'].entries()) {
    const label = ['--key', `signer-${letter}`, '--passphrase-fd', '3']
    const answer = ceremony.file(`t2.${letter}.sig`)
    await publish(ceremony.person(index), ['sign', t2, ...label, '-o', answer])
    answers.push(answer)
  }
  const network = [...ceremony.network]
  await publish(signer, ['commit', t2, ...answers, '--seeds', '1', '--timeout', '30s', ...network])
  const beacon = ceremony.person(2)
  const { data } = await publish(signer, ['join'])
  await publish(beacon, ['join', String(data['join']), '--timeout', '20s', ...network])
  const beaconArgs = ['beacon', 'run', '--key', 'signer-c', '--passphrase-fd', '3', ...network]
  const rejected = await tryPublish({ ...beacon, passphrase: 'another' }, beaconArgs)
  t.is(rejected.exit, 30, 'a wrong passphrase')

  const running = start(beacon, [...beaconArgs, '--timeout', '2s'])
  t.teardown(() => running.kill('SIGKILL'))
  const ended = once(running, 'close')
  await until(fleet, 'a fresh node', async () => (await freshnessOf(node)) === 'fresh')
  running.kill('SIGINT')
  const [exit] = (await ended) as [number | null]
  t.is(exit, 130)
})

async function freshnessOf(node: Member): Promise<unknown> {
  const { final } = await say(node, 'status')
  const { freshness } = (final?.data ?? {}) as { freshness?: { state: string } }
  return freshness?.state
}

/** Spawns a long-running command, passing the passphrase on descriptor 3. */
function start(signer: DemoSigner, args: readonly string[]) {
  const bin = binPath('ota-publish')
  const child = spawn(process.execPath, [bin, ...args, '--json'], {
    cwd: signer.home,
    env: { ...process.env, ...environment(signer) },
    stdio: ['ignore', 'ignore', 'ignore', 'pipe']
  })
  const secret = child.stdio[3]
  if (secret !== null && secret !== undefined && 'end' in secret) secret.end(signer.passphrase)
  return child
}

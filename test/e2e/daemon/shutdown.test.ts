// A server that is stopped in order is shown as shut down, whatever its daemon was doing.
import { join } from 'node:path'
import test from 'brittle'
import { runningPid } from '../../../lib/host/launcher/process/pid-files.ts'
import type { NodeRow } from '../../../lib/publisher/fleet/types.ts'
import type { Member } from '../../demo/fleet.ts'
import { publish } from '../../demo/processes.ts'
import { createTestFleet, loggedEvents, seed, until } from '../../support/fleet/test-fleet.ts'
import { waitFor } from '../../support/wait.ts'

const daemonPid = ({ home }: Member): number | null =>
  runningPid(join(home, 'run', 'pids'), 'daemon')
const soon = { everyMs: 5, timeoutMs: 60_000 }

const moments: Readonly<Record<string, (member: Member) => Promise<unknown>>> = {
  'a daemon that has just been reloaded': async (member) => {
    member.launcher!.kill('SIGUSR2')
    await waitFor('it', async () => (await loggedEvents(member, 'ready')).length === 2, soon)
  },
  'a daemon that is starting': async (member) => {
    const first = daemonPid(member)
    member.launcher!.kill('SIGUSR2')
    await waitFor('it', () => (daemonPid(member) ?? first) !== first, soon)
  },
  'no daemon': async (member) => {
    process.kill(daemonPid(member)!, 'SIGKILL')
    await waitFor('its end', () => daemonPid(member) === null, soon)
  },
  'a daemon at work': async () => null
}

test('a later reader learns of every orderly stop', { timeout: 300_000 }, async (t) => {
  const names = Object.keys(moments)
  const testbed = await createTestFleet(t, names.length)
  const { fleet, ceremony } = testbed
  const listNodes = async (): Promise<readonly NodeRow[]> =>
    (await publish(ceremony.publisher, ['nodes', ...ceremony.network])).data['nodes'] as NodeRow[]
  seed(testbed)
  for (const member of fleet.members) fleet.start(member)
  await until(fleet, 'peers', () => fleet.members.every(({ status }) => (status?.peers ?? 0) > 0))
  await waitFor('all statuses', async () => (await listNodes()).length === names.length, soon)
  const keys = fleet.members.map(({ status }) => status!.node)
  await Promise.all(
    fleet.members.map(async (member) => {
      await moments[names[member.index]!]!(member)
      await fleet.stopOne(member)
    })
  )
  const rows = await listNodes()
  for (const [index, name] of names.entries())
    t.is(rows.find(({ key }) => key === keys[index])?.departure, 'stopped', name)
})

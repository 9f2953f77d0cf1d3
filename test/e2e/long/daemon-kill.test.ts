// Kills the daemon with SIGKILL after every state transition of an upgrade, under load.
import test from 'brittle'
import { join } from 'node:path'
import { get } from 'node:http'
import { fileURLToPath } from 'node:url'
import { EDGES } from '../../../lib/core/cutover/edges/edge-numbers.ts'
import type { Member } from '../../demo/fleet.ts'
import { Load } from '../../demo/load.ts'
import { startScript } from '../../demo/processes.ts'
import {
  loggedEvents,
  installFirst,
  writeAppRelease,
  createTestFleet,
  phaseOf,
  plan,
  runFiles,
  runs,
  until
} from '../../support/fleet/test-fleet.ts'
import { binPath } from '../../support/paths.ts'
import { queryLauncher } from '../../support/daemon/running-node.ts'

/** The transitions of a successful upgrade. */
const edges = [1, 2, 3, 4, 6, 7, 13, 14, 15, 16, 17, 18] as const

test(
  'an upgrade completes without lost requests when the daemon is killed at every transition',
  { timeout: 300_000 },
  async (t) => {
    const testbed = await createTestFleet(t, 3)
    const { ceremony, fleet } = testbed
    const [first, second] = [
      await writeAppRelease(testbed, '1.0.0'),
      await writeAppRelease(testbed, '2.0.0')
    ]
    await installFirst(testbed, first)
    const victim = fleet.members[0]!
    await fleet.stopOne(victim)
    startCrashingNode(victim)
    await until(fleet, 'the restarted node', () => (victim.status?.peers ?? 0) > 0)
    const load = new Load([victim.port], 25)
    load.start()
    t.teardown(async () => await load.stop())
    const pidsByVersion = new Map<string, Set<string>>()
    const recordPid = async (): Promise<void> => {
      const { body, pid } = await queryApp(victim.port)
      const pids = pidsByVersion.get(body) ?? new Set()
      pidsByVersion.set(body, pids.add(pid))
    }
    await recordPid()

    const release = await ceremony.release(second, { plan, seeds: 2 })
    const isDone = async (): Promise<boolean> => {
      await recordPid()
      const killed = await runFiles(victim, 'crashed-')
      return killed.length === edges.length && phaseOf(victim, release) === 'completed'
    }
    await until(fleet, 'the upgrade', isDone, 120_000)
    await load.stop()

    t.ok(fleet.members.every(runs(second)))
    const passed = new Set((await loggedEvents(victim, 'edge')).map(({ edge }) => Number(edge)))
    const killed = await runFiles(victim, 'crashed-')
    t.alike(
      killed.toSorted(),
      edges.map((edge) => `crashed-${edge}-1`).toSorted(),
      `it died after ${edges.map((edge) => EDGES[edge]).join(', ')}`
    )
    t.absent(passed.has(31), 'no rollback')
    t.is(pidsByVersion.get('1.0.0')?.size, 1, 'the old version kept its process to the end')
    t.is(pidsByVersion.get('2.0.0')?.size, 1, 'the new version was never restarted')
    t.is(victim.status?.app?.restarts, 0)
    t.is(String(victim.status?.app?.pid), [...(pidsByVersion.get('2.0.0') ?? [])][0])
    const reasons = [...load.tallies[0]!.reasons].join('; ')
    t.is(load.lost, 0, `${load.answered} requests answered, ${load.lost} lost ${reasons}`)
    const view = await queryLauncher(victim.home)
    t.is(view?.daemonStarts, 1 + edges.length, 'exactly one restart per kill')
  }
)

/** Starts a node whose daemon crashes once after each transition. */
function startCrashingNode(member: Member): void {
  const { home } = member
  const program = binPath('ota-node')
  const daemon = [process.execPath, program, 'daemon', '--home', home]
  const crashPoints = edges.map((edge) => `${edge}:1`).join(',')
  member.launcher = startScript(
    fileURLToPath(new URL('./fast-launcher.js', import.meta.url)),
    [home, ...daemon],
    {
      cwd: home,
      logFile: join(home, 'node.log'),
      env: { OTA_CRASH_AFTER_EDGE: crashPoints }
    }
  )
}

/** Returns the version and PID of the app that responds. */
async function queryApp(port: number): Promise<{ readonly body: string; readonly pid: string }> {
  return await new Promise((resolve, reject) => {
    get({ host: '127.0.0.1', port, path: '/', agent: false }, (response) => {
      let body = ''
      response.setEncoding('utf8')
      response.on('data', (text: string) => (body += text))
      response.on('end', () => resolve({ body, pid: String(response.headers['x-pid']) }))
      response.on('error', reject)
    }).on('error', reject)
  })
}

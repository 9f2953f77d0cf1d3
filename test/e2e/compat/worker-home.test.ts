// What a node with a worker stores: logs by process, crash records and the moment of its hook.
import { appendFileSync, existsSync, mkdirSync, writeFileSync } from 'node:fs'
import test from 'brittle'
import { current, lastRelease, releaseE329ef2, released, type Build } from './builds.ts'
import { at, LOOPBACK, Workspace } from './workspace.ts'

const otaJson = {
  ota: 1,
  name: 'jobs',
  version: '1.0.0',
  start: ['sh', '-c', 'echo web started; exec sleep 600'],
  processes: { worker: { start: ['sh', 'worker.sh'] } },
  health: { probe: { alive: 1 } },
  handover: { warm: 0, observe: 0 },
  state: { class: 'none' }
}

/** Crashes with code 3 on SIGUSR1. */
const worker = `trap 'exit 3' USR1
echo "worker $$"
while :; do sleep 0.1; done
`

async function workerPids(w: Workspace, build: Build): Promise<number[]> {
  const log = JSON.stringify(await w.node(build, 'logs --process worker'))
  return [...log.matchAll(/worker (\d+)/g)].map(([, pid]) => Number(pid))
}

function storedCrashes(w: Workspace): unknown[] {
  if (!existsSync(w.path('node/daemon/crashes.json'))) return []
  const instances = at(JSON.parse(w.read('node/daemon/crashes.json')), 'current') as object
  return Object.values(instances).flatMap((instance) => at(instance, 'crashes'))
}

test(
  "a worker's home of e329ef2 opens whole, and then in the last release",
  { timeout: 540_000 },
  async (t) => {
    const old = await released(releaseE329ef2)
    const w = new Workspace()
    t.teardown(() => w.close())
    await w.init(old)
    mkdirSync(w.path('app'))
    writeFileSync(w.path('app/ota.json'), JSON.stringify(otaJson))
    writeFileSync(w.path('app/worker.sh'), worker)
    await w.publish(old, `release @app --plan fast --alone ${LOOPBACK} +key`)
    await w.publish(old, 'export -o @r1.bundle')
    await w.node(old, 'join @fleet.invite --slot 0')
    w.setPolicy('node', 'off')
    appendFileSync(w.path('node/ota-node.toml'), '[hooks]\nbefore = ["true"]\n')
    await w.node(old, 'import @r1.bundle')

    let pids: number[] = []
    let crashes: unknown[] = []
    for (const [run, build] of [old, current, await released(lastRelease)].entries()) {
      await w.start(build.root, 'node')
      await w.settled('node', { 'running.label': '1.0.0' })
      await w.until(
        'the worker runs',
        async () => (await workerPids(w, build)).length > pids.length
      )
      const logged = await workerPids(w, build)
      t.alike(logged.slice(0, -1), pids, "the worker's earlier output is shown")
      process.kill(Number(logged.at(-1)), 'SIGUSR1')
      await w.until('the crash', () => JSON.stringify(storedCrashes(w)) !== JSON.stringify(crashes))
      await w.stop('node')

      t.alike(storedCrashes(w).slice(0, -1), crashes, 'the crash is added to the earlier ones')
      const web = JSON.stringify(await w.node(build, 'logs --process web'))
      t.alike(web.match(/web started|worker \d+/g), Array(run + 1).fill('web started'))
      t.is(w.read('node/daemon/hook-moment'), run === 0 ? 'either\n' : 'stopped\n')
      // A daemon that could not read the file would store "either" again.
      if (run === 0) writeFileSync(w.path('node/daemon/hook-moment'), 'stopped\n')
      pids = await workerPids(w, build)
      crashes = storedCrashes(w)
    }
    t.is(crashes.length, 3)
  }
)

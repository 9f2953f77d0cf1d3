import { writeFileSync } from 'node:fs'
import test from 'brittle'
import { createPublisher } from '../../../lib/publisher/api/index.ts'
import { current, released, releases } from '../compat/builds.ts'
import { sendRequests, writeWebApp } from '../compat/features.ts'
import { at, Workspace } from '../compat/workspace.ts'

/** A daemon credits an analysis with at most this much time between two samples. */
const analysisStepMs = 15_000
const idleStepMs = 45_000

test(
  'nodes of the last two releases and a new one complete a rollout with the default plan and no seeder',
  { timeout: 540_000 },
  async (t) => {
    const w = new Workspace()
    t.teardown(() => w.close())
    const builds = new Map([['new', current]])
    for (const release of releases.slice(-2)) builds.set(release.name, await released(release))
    const homes = [...builds.keys()]
    await w.init(current, homes.length)
    const publish = async (n: number): Promise<void> => {
      writeWebApp(w, n)
      await w.publish(current, `release @web --nodes ${homes.length} --alone +key`)
      await w.publish(current, `export -o @r${n}.bundle`)
    }
    await publish(1)
    writeFileSync(w.path('skipped'), '0')
    process.env['COMPAT_SKIPPED'] = w.path('skipped')
    const network = { bootstrap: [], host: '127.0.0.1' }
    const seeder = await createPublisher({ home: w.path('publisher'), network }).seed()
    t.teardown(() => seeder.close(), { order: -1 })
    t.ok(Number(/:(\d+)#/.exec(seeder.address)?.[1]) > 60_000, 'it avoids the default port')
    for (const [home, build] of builds) {
      await w.node(build, `join @fleet.invite --slot ${homes.indexOf(home)} --home @${home}`)
      await w.start(build.root, home, ['--peers', seeder.address])
    }
    for (const home of homes) {
      await w.settled(home, { 'running.label': 'web-1' })
      await sendRequests(w, home, 200)
    }

    // Each node was given only the seeder. It then connects to a random few, and the oldest are dialled.
    for (const home of homes) {
      await w.until(
        `${home} has a peer beside the seeder`,
        async () => Number(at(await w.control(home, '/status'), 'peers')) > 1
      )
    }
    await seeder.close()
    await publish(2)
    await w.node(current, 'import @r2.bundle --home @new')
    let skippedMs = 0
    for (const home of homes) {
      await w.until(
        `${home} sees the rollout complete`,
        async () => {
          const statuses = await Promise.all(homes.map((name) => w.control(name, '/status')))
          const measuring = homes.filter(
            (_, i) => at(statuses[i], 'analysis.state') === 'measuring'
          )
          const stepMs = measuring.length > 0 ? analysisStepMs : idleStepMs
          // Time is skipped only while no node is downloading, starting or stopping a version.
          if (
            statuses.every((status) => /^(?:idle|waiting|trial)$/.test(String(at(status, 'state'))))
          )
            writeFileSync(w.path('skipped'), String((skippedMs += stepMs)))
          await Promise.all(measuring.map((name) => sendRequests(w, name, 20)))
          const running = at(statuses[homes.indexOf(home)], 'running')
          const completed = w.events(home, 'completed').map((event) => at(event, 'release'))
          return at(running, 'label') === 'web-2' && completed.includes(at(running, 'release'))
        },
        { limitMs: 400_000, everyMs: 30 }
      )
    }
    t.comment(`skipped ${skippedMs / 60_000} minutes`)
    for (const home of homes) {
      t.is(await w.app(home, '/'), 'web-2', `the ${home} node serves the release`)
      t.alike(w.events(home, 'gossip-reject'), [], 'and rejected no message')
    }
  }
)

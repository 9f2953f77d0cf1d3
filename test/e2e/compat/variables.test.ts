import { writeFileSync } from 'node:fs'
import test from 'brittle'
import { reservePort } from '../../support/ports.ts'
import { current, release710d1f8, released } from './builds.ts'
import { writeData } from './features.ts'
import { at, LOOPBACK, Workspace } from './workspace.ts'

test(
  'a node of 710d1f8 keeps its app beside variables, and passes them on',
  { timeout: 540_000 },
  async (t) => {
    const old = await released(release710d1f8)
    const w = new Workspace()
    t.teardown(() => w.close())
    await w.publish(old, `init --name compat --solo --private --memory 64MiB ${LOOPBACK} +key`)
    await w.publish(old, 'invite --slots 8 -o @fleet.invite +key')
    writeData(w, 'site', 1)
    await w.publish(old, 'release @site-files --plan fast --alone +key')
    await w.publish(old, 'export -o @1.bundle')
    await w.node(old, 'join @fleet.invite --slot 0 --home @old')
    await w.node(old, 'import @1.bundle --home @old')
    const address = await w.start(old.root, 'old', ['--port', String(await reservePort())])
    await w.settled('old', { 'running.label': 'site-1' })

    // The key record is the old publisher's, and has no keys for variables yet.
    writeFileSync(w.path('value'), 'secret')
    const lines = await w.publish(
      current,
      `env set TOKEN @value -o @env.req --peers ${address} +key`
    )
    t.is(
      (
        at(
          lines.find((line) => at(line, 'tag') === 'env'),
          'data.older'
        ) as string[]
      ).length,
      1,
      'it is named'
    )

    await w.node(current, 'join @fleet.invite --slot 1 --home @new')
    await w.start(current.root, 'new', ['--peers', address])
    await w.settled('new', { 'running.label': 'site-1' })
    await w.until('the new node has the variable', async () =>
      JSON.stringify(await w.node(current, 'config show --home @new')).includes('"name":"TOKEN"')
    )

    writeData(w, 'site', 2)
    await w.publish(old, `release @site-files --plan fast --seeds 1 --peers ${address} +key`)
    for (const home of ['old', 'new']) await w.settled(home, { 'running.label': 'site-2' })
    t.is(at(await w.control('new', '/status'), 'variables.changes.length'), 1)
  }
)

import { writeFileSync } from 'node:fs'
import test from 'brittle'
import { reservePort } from '../../support/ports.ts'
import { current, lastRelease, release710d1f8, released } from './builds.ts'
import { writeData, writeWebApp } from './features.ts'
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

test(
  'a node of the last release follows the verdict that --wait signs, and its publisher reads it',
  { timeout: 540_000 },
  async (t) => {
    const old = await released(lastRelease)
    const w = new Workspace()
    t.teardown(() => w.close())
    await w.publish(old, `init --name compat --solo --private --memory 64MiB ${LOOPBACK} +key`)
    await w.publish(old, 'invite --slots 8 -o @fleet.invite +key')
    writeWebApp(w, 1)
    await w.publish(old, 'release @web --plan fast --alone +key')
    await w.publish(old, 'export -o @1.bundle')
    const peers: string[] = []
    for (const [slot, [home, build]] of Object.entries({ old, new: current }).entries()) {
      await w.node(build, `join @fleet.invite --slot ${slot} --home @${home}`)
      await w.node(build, `import @1.bundle --home @${home}`)
      const flags = ['--port', String(await reservePort()), ...peers]
      const address = await w.start(build.root, home, flags)
      if (peers.length === 0) peers.push('--peers', address)
      await w.settled(home, { 'running.label': 'web-1' })
    }
    const online = `${peers.join(' ')} -o @env.req +key`

    writeFileSync(w.path('value'), 'secret')
    const lines = await w.publish(current, `env set TOKEN @value --wait ${online}`)
    t.alike(
      [at(lines.at(-1), 'data.state'), at(lines.at(-1), 'data.applied.length')],
      ['applied', 2]
    )
    for (const home of ['old', 'new'])
      await w.settled(home, { 'variables.state': 'applied', 'variables.changes.length': 2 })
    const listed = await w.publish(old, 'env ls --alone')
    t.is(at(listed.at(-1), 'data.variables.0.state'), 'in force')
    const next = await w.publish(old, `env unset TOKEN ${online}`)
    t.is(
      at(
        next.find((line) => at(line, 'tag') === 'env'),
        'data.seq'
      ),
      2,
      'no number is skipped'
    )
  }
)

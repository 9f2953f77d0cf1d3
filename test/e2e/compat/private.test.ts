import { rmSync } from 'node:fs'
import test from 'brittle'
import { reservePort } from '../../support/ports.ts'
import { current, released, releaseC0fb483, type Build } from './builds.ts'
import { writeData } from './features.ts'
import { at, LOOPBACK, Workspace } from './workspace.ts'

test(
  'members of a private network of c0fb483 outlast a rotation without their invite',
  { timeout: 540_000 },
  async (t) => {
    const old = await released(releaseC0fb483)
    const w = new Workspace()
    t.teardown(() => w.close())
    const release = async (build: Build, number: number): Promise<string> => {
      writeData(w, 'site', number)
      const lines = await w.publish(build, 'release @site-files --plan fast --alone +key')
      await w.publish(build, `export -o @${number}.bundle`)
      return JSON.stringify(lines)
    }
    await w.publish(old, `init --name compat --solo --private --memory 64MiB ${LOOPBACK} +key`)
    await w.publish(old, 'invite --slots 8 -o @fleet.invite +key')
    await release(old, 1)
    const homes = ['old', 'new', 'revoked']
    for (const [slot, home] of homes.entries()) {
      await w.node(old, `join @fleet.invite --slot ${slot} --home @${home}`)
      await w.node(old, `reset-identity --slot ${slot} --home @${home}`)
      await w.node(old, `import @1.bundle --home @${home}`)
    }
    await w.publish(old, 'revoke @fleet.invite:2 --alone +key')
    rmSync(w.path('fleet.invite'))

    await w.publish(current, 'trust propose -o @t2.req --alone +key')
    await w.publish(old, 'rekey --alone +key')
    await w.publish(current, 'keys new --label next --memory 64MiB -o @next.card +key')
    const rotate = 'trust rotate --drop me --add @next.card --planned -o @t3.req --alone +key'
    await w.publish(current, rotate)
    t.absent((await release(current, 2)).includes('replace'), 'a planned rotation needs no more')

    const address = await w.start(old.root, 'old', ['--port', String(await reservePort())])
    await w.settled('old', { 'running.label': 'site-1' })
    await w.start(current.root, 'new', ['--peers', address])
    await w.settled('new', { 'running.label': 'site-1' })
    await w.node(current, 'import @2.bundle --home @new')
    await w.settled('new', { 'running.label': 'site-2', 'slot.state': 'held', 'trust.version': 3 })
    t.is(w.read('new/data/index.html'), 'site-2')
    // It may have downloaded the release by then, and is not idle.
    await w.until('the old node refuses its own slot', async () => {
      const status = await w.control('old', '/status')
      return at(status, 'trust.version') === 3 && at(status, 'slot.state') === 'refused'
    })
    t.ok(w.read('old/data/index.html').startsWith('site-'), 'an old node keeps its app')

    await w.node(current, 'import @2.bundle --home @revoked')
    await w.start(current.root, 'revoked')
    await w.until('the revoked node has no key', async () =>
      JSON.stringify(await w.control('revoked', '/why')).includes('no key record includes')
    )
    t.is(at(await w.control('revoked', '/status'), 'slot.state'), 'refused')
  }
)

import { cpSync, rmSync } from 'node:fs'
import test from 'brittle'
import { reservePort } from '../../support/ports.ts'
import { current, release4ee948f, released } from './builds.ts'
import { writeData } from './features.ts'
import { at, LOOPBACK, Workspace } from './workspace.ts'

test('a node of 0.31.0 keeps the revocations of a removed key', { timeout: 540_000 }, async (t) => {
  const old = await released(release4ee948f)
  const w = new Workspace()
  t.teardown(() => w.close())
  await w.publish(old, `init --name compat --solo --memory 64MiB ${LOOPBACK} +key`)
  for (const label of ['a', 'b']) {
    await w.publish(old, `keys new --label ${label} --memory 64MiB -o @${label}.card +key`)
  }
  const cards = ['a', 'b'].map((label) => `--add enrol=${w.path(`${label}.card`)}`).join(' ')
  await w.publish(old, `trust propose ${cards} --drop enrol=me -o @t2.req --alone +key`)
  await w.publish(old, 'invite --slots 8 -o @fleet.invite --key a +key')
  await w.publish(old, 'revoke @fleet.invite:1 --key b --alone +key')
  writeData(w, 'site', 1)
  await w.publish(old, 'release @site-files --plan fast --key me --alone +key')
  await w.publish(old, 'export -o @1.bundle')
  for (const [slot, home] of ['member', 'revoked'].entries()) {
    await w.node(old, `join @fleet.invite --slot ${slot} --home @${home}`)
    await w.node(old, `import @1.bundle --home @${home}`)
  }
  const address = await w.start(old.root, 'member', ['--port', String(await reservePort())])
  await w.start(old.root, 'revoked', ['--peers', address])
  await w.settled('member', { 'running.label': 'site-1' })

  // Without a remaining enrol key in the home, the old nodes would forget the revocation.
  const key = 'publisher/keys/a.key'
  cpSync(w.path(key), w.path('a.key'))
  rmSync(w.path(key))
  const removal = `trust revoke b -o @t3.req --peers ${address} +key`
  const stopped = await w.publish(current, removal, [10])
  t.is(at(stopped.at(-1), 'code'), 'ORPHANS_REVOCATION')
  t.is(at(await w.control('member', '/status'), 'trust.version'), 2, 'nothing was published')

  cpSync(w.path('a.key'), w.path(key))
  await w.publish(current, removal)
  await w.until('the revoked node has the new trust, and refuses its own slot', async () => {
    const status = await w.control('revoked', '/status')
    return Number(at(status, 'trust.version')) > 2 && at(status, 'slot.state') === 'refused'
  })
  t.is(at(await w.control('member', '/status'), 'slot.state'), 'held')
})

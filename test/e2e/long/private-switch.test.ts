import test from 'brittle'
import { current, released, releaseB684761 } from '../compat/builds.ts'
import { writeData } from '../compat/features.ts'
import { at, Workspace } from '../compat/workspace.ts'

test(
  'after a switch to private releases, b684761 keeps its app until it is updated',
  { timeout: 400_000 },
  async (t) => {
    const old = await released(releaseB684761)
    const w = new Workspace()
    t.teardown(() => w.close())
    // The old node cannot verify key records, because the enrol key is not a release key.
    for (const label of ['signer', 'enroller'])
      await w.publish(old, `keys new --label ${label} --memory 64MiB -o @${label}.card +key`)
    await w.publish(
      old,
      'init --name compat --card @signer.card --enroller @enroller.card -o @t1.req'
    )
    await w.publish(old, 'sign @t1.req +key')
    await w.publish(old, 'commit @t1.req @t1.signer.sig @t1.enroller.sig')
    await w.publish(old, 'invite --slots 2 -o @fleet.invite +key')
    writeData(w, 'site', 1)
    await w.publish(old, 'release @site-files --plan fast --alone +key')
    await w.publish(old, 'export -o @1.bundle')
    for (const [slot, home] of ['old', 'new'].entries()) {
      await w.node(old, `join @fleet.invite --slot ${slot} --home @${home}`)
      await w.node(old, `import @1.bundle --home @${home}`)
    }
    const peers = ['--peers', await w.start(current.root, 'new')]
    await w.start(old.root, 'old', peers)
    for (const home of ['old', 'new']) await w.settled(home, { 'running.label': 'site-1' })

    await w.publish(current, 'trust propose --private -o @t2.req')
    await w.publish(current, 'sign @t2.req --key signer +key')
    await w.publish(current, 'commit @t2.req @t2.signer.sig --alone')
    await w.publish(current, 'rekey @fleet.invite --alone +key')
    writeData(w, 'site', 2)
    await w.publish(current, 'release @site-files --plan fast --alone +key')
    await w.publish(current, 'export -o @2.bundle')
    await w.node(current, 'import @2.bundle --home @new')
    await w.until('it asks for an update', async () =>
      JSON.stringify(await w.control('old', '/why')).includes('requires daemon 0.6.0')
    )
    await w.settled('new', { 'running.label': 'site-2' })
    // A record that the node has refused in a bundle is no longer requested from peers.
    const refusals = () => w.events('old', 'gossip-refused').length
    await w.until('it has refused the key record', () => refusals() > 0)
    await w.node(old, 'import @2.bundle --home @old')
    t.is(w.read('old/data/index.html'), 'site-1')
    const status = await w.control('old', '/status')
    t.alike([at(status, 'quarantine'), at(status, 'peers')], [[], 1], 'it keeps its peer')
    t.ok(refusals() <= 2, `the record is requested once per trust: ${refusals()}`)

    await w.stop('old')
    await w.start(current.root, 'old', peers)
    await w.settled('old', { 'running.label': 'site-2' })
    t.is(w.read('old/data/index.html'), 'site-2', 'with keys from its invite file')
  }
)

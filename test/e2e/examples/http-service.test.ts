// Hands over between two versions of fixtures/examples/http-service under load.
import { writeFile } from 'node:fs/promises'
import test from 'brittle'
import { startLoad } from '../../support/host/http-load.ts'
import { openRig } from '../../support/host/launcher-rig.ts'

const [first, second] = ['1'.repeat(52), '2'.repeat(52)]

test('the HTTP service upgrades without losing a request', { timeout: 240_000 }, async (t) => {
  const rig = await openRig(t)
  const app = '../examples/http-service'
  const listen = [{ name: 'http', default: '127.0.0.1:0', spares: 4 }]
  await rig.install(first, app, { version: '1', listen })
  await rig.install(second, app, { version: '2', listen })
  for (const release of [first, second]) {
    await writeFile(rig.home.params(release), '{"greeting":"good day"}')
  }

  await rig.serve('a', first)
  const load = startLoad(await rig.port())
  await load.answered('good day from 1')
  await rig.overlap('b', second)
  await rig.perform({ tag: 'end', slot: 'a', drain: true })
  await rig.waitFor('ended', 'a')
  await load.answered('good day from 2')
  await load.stop()
  t.is(load.lost(), 0, `of ${load.sent()}`)
})

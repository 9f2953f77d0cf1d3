// fixtures/examples/peer: an app with a corestore and a hyperswarm of its own, which stay open
// while its code changes.
import test from 'brittle'
import createTestnet from '@hyperswarm/testnet'
import { atOnce, World } from '../subscribe/world.ts'
import { install, start } from './program.ts'

const rules = (name: string): string =>
  `export const name = '${name}'\nexport const entry = (n) => Buffer.from(name + ' ' + n)\n`

test(
  'a peer loads new rules while its store and swarm stay open',
  { timeout: 240_000 },
  async (t) => {
    const testnet = await createTestnet(4)
    t.teardown(() => testnet.destroy(), { order: 9 })
    const world = await World.found(t, testnet.bootstrap)
    const folder = world.folder('app')
    install(folder, 'peer', ['corestore', 'hyperswarm'])
    await world.release(1, { 'rules.mjs': rules('one') }, { policy: atOnce })
    const bootstrap = testnet.bootstrap.map(({ host, port }) => `${host}:${port}`).join(',')
    const { prints } = start(t, folder, { args: [world.join], env: { BOOTSTRAP: bootstrap } })
    await prints('entry 1 by one')
    await world.release(2, { 'rules.mjs': 'throw new Error("no rules")' }, { policy: atOnce })
    await prints('stays with one: no rules')
    await world.release(3, { 'rules.mjs': rules('three') }, { policy: atOnce })
    await prints('entry 2 by three')
    t.pass('it appended to the same log')
  }
)

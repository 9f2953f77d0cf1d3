/** An operator's forwarder may have a script of the same name as the app's. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { identify } from '../../../../lib/host/launcher/sockets/port-owner.ts'

async function identityOf(t: TestContext, script: string, text: string): Promise<string | null> {
  const cwd = await t.tmp()
  mkdirSync(join(cwd, 'app'))
  writeFileSync(join(cwd, 'app', script), `console.log('${text}'); setInterval(() => {}, 1000)`)
  const child = spawn(process.execPath, [join('app', script)], { cwd })
  await once(child.stdout, 'data')
  const identity = identify(child.pid!)
  child.kill()
  await once(child, 'exit')
  return identity
}

test('a script with a common name is the same program only with the same text', async (t) => {
  const app = await identityOf(t, 'server.cjs', 'app')
  t.ok(app)
  t.is(await identityOf(t, 'server.cjs', 'app'), app)
  t.not(await identityOf(t, 'server.cjs', 'gateway'), app)
  t.is(await identityOf(t, 'peer.cjs', 'one'), await identityOf(t, 'peer.cjs', 'two'))
})

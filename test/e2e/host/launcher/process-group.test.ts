// Stopping an app whose server runs behind a wrapper script.
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { graceOf, defaultStopSettings } from '../../../../lib/host/deploy/supervisor/app-process.ts'
import { startTime } from '../../../../lib/host/launcher/process/pid-files.ts'
import { endStrays } from '../../../../lib/host/launcher/process/stop.ts'
import { LauncherRig } from '../../../support/host/launcher-rig.ts'

const release = 'a'.repeat(52)
const options = { timeout: 120_000 }

/** The server takes `saveMs` to save its data after the stop signal. */
async function serve(t: TestContext, saveMs: number) {
  const rig = await LauncherRig.open(await t.tmp())
  t.teardown(async () => await rig.close(), { order: -1 })
  await rig.install(release, 'good', { start: ['sh', 'run.sh'], stop: { signal: 'SIGHUP' } })
  const server = `
    const save = (name, text) => require('fs').writeFileSync(process.env.HOME + '/' + name, text)
    process.on('SIGHUP', () => setTimeout(() => {
      save('data', 'saved')
      console.log('last output')
      process.exit()
    }, ${saveMs}))
    save('pid', String(process.pid))
    require('http').createServer((_, response) => response.end()).listen(process.env.PORT, '127.0.0.1')`
  await writeFile(join(rig.home.tree(release), 'server.cjs'), server)
  await writeFile(join(rig.home.tree(release), 'run.sh'), 'node server.cjs\nexit\n')
  await rig.serve('a', release)
  return { rig, read: (path: string) => readFile(join(rig.home.path, path), 'utf8') }
}

test('stop.timeout also applies behind a proxy and at level 2', (t) => {
  t.is(graceOf({ ...defaultStopSettings, stopTimeoutMs: 90_000 }), 90_000)
  t.is(graceOf({ ...defaultStopSettings, proxy: false, level: 2 }), 30_000)
})

test('the server outlives its shell when the node stops', options, async (t) => {
  const { rig, read } = await serve(t, 700)
  rig.client.notify('manners', { drain: null, graceMs: 0 })
  await rig.view()
  await rig.close()
  t.is(await read('state/0-1/data'), 'saved', 'the timeout of a later release does not apply')
  t.ok((await read('log/app.log')).includes('last output'))
})

test('a rollback waits for a server that has served', options, async (t) => {
  const { rig, read } = await serve(t, 2_300)
  await rig.perform({ tag: 'end', slot: 'a', drain: false })
  await rig.waitFor('ended', 'a')
  t.is(await read('state/0-1/data'), 'saved')
})

test('the server is killed after the timeout', options, async (t) => {
  const { rig, read } = await serve(t, 600_000)
  rig.client.notify('end', { slot: 'a', drain: null, graceMs: 100 })
  await rig.waitFor('ended', 'a')
  t.is(startTime(Number(await read('state/0-1/pid'))), null)
})

test('an app left by a killed launcher gets its signal and timeout', options, async (t) => {
  const { rig, read } = await serve(t, 300)
  rig.launcher.kill('SIGKILL')
  await once(rig.launcher, 'exit')
  await endStrays(join(rig.home.run, 'pids'), 0)
  t.is(await read('state/0-1/data'), 'saved')
})

/** A first start that finds no release, an unusual option or a folder that it cannot write. */
import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import createTestnet from '@hyperswarm/testnet'
import { openUpdater } from '../../../../lib/library/updater/open.ts'
import { codeOf } from '../../../support/error-code.ts'
import { LoopbackPublisher } from '../../../support/library/loopback-publisher.ts'
import { socketTimeout } from '../../../support/library/subscription-helpers.ts'
import { appOptions, publishVersion, startApp } from '../../../support/library/updater-helpers.ts'
import { distPath } from '../../../support/paths.ts'
import { until } from '../../../support/wait.ts'

test('a first start waits for the first release of its channel', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const starting = startApp(t, appOptions(publisher))
  await until(() => publisher.statuses().length > 0)
  const impatient = openUpdater({ ...appOptions(publisher, 'impatient'), timeoutMs: 6_000 })
  t.ok(['NOTHING_PERMITTED', 'NO_PEERS'].includes(String(await codeOf(impatient))), 'not for ever')
  await publishVersion(publisher, 1)
  t.is((await starting).current.label, '1.0.1')
})

test(
  'a first start does not wait if every release is for another platform',
  socketTimeout,
  async (t) => {
    const publisher = await LoopbackPublisher.create(t)
    await publishVersion(publisher, 1)
    // A wait would outlast the test.
    const options = { ...appOptions(publisher), platform: 'win32-arm64', timeoutMs: 600_000 }
    t.is(await codeOf(openUpdater(options)), 'NOTHING_PERMITTED')
  }
)

test("bootstrap takes Hyperswarm's objects", socketTimeout, async (t) => {
  const testnet = await createTestnet(3)
  t.teardown(() => testnet.destroy(), { order: 9 })
  const publisher = await LoopbackPublisher.create(t, testnet.bootstrap)
  await publishVersion(publisher, 1)
  const options = { ...appOptions(publisher), peers: [] }
  for (const node of [null, 5, { host: '127.0.0.1' }, { host: '127.0.0.1', port: 1e6 }]) {
    const bootstrap = [node] as unknown as string[]
    t.is(await codeOf(openUpdater({ ...options, bootstrap })), 'USAGE', JSON.stringify(node))
  }
  t.is((await startApp(t, { ...options, bootstrap: testnet.bootstrap })).current.label, '1.0.1')
})

const skip = spawnSync('unshare', ['--mount', '--net', 'true']).status !== 0

test('a read-only folder is named as such, and a tool does not warn', { skip }, async (t) => {
  const cwd = await t.tmp()
  for (const name of ['app', 'install']) mkdirSync(join(cwd, name))
  writeFileSync(join(cwd, 'app/main.mjs'), '')
  const run = (background: unknown) => {
    const options = {
      network: 'y'.repeat(52),
      folder: 'install/a/updates',
      bundled: 'app',
      background
    }
    const source = `import { openUpdater } from ${JSON.stringify(distPath('lib/library/updater/index.js'))}
      const updater = await openUpdater(${JSON.stringify(options)})
      updater.on('error', ({ error }) => console.log(error.code, error.message))
      await updater.confirm()
      await updater.close()`
    writeFileSync(join(cwd, 'launcher.mjs'), source)
    const script = 'mount -t tmpfs -o ro none install && exec "$0" launcher.mjs'
    const args = ['--mount', '--net', 'sh', '-c', script, process.execPath]
    return spawnSync('unshare', args, { cwd, encoding: 'utf8' })
  }
  const [tool, app] = [run('detached'), run(false)]
  t.ok(
    /^NO_PERMISSION updates are not possible: .* read-only \(EROFS\)\n$/.test(tool.stdout),
    tool.stdout
  )
  t.is(tool.stderr, '')
  t.ok(app.stderr.includes('the file system is read-only'), app.stderr)
})

/** Apps on another system follow a publisher on this machine. */
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { noise, writeTree } from '../../support/core/artifact/trees.ts'
import { networkFlags, type Machines } from './signer.ts'
import { removeTree } from '../../support/remove-tree.ts'

const scripts = {
  'options.mjs': `import { readFileSync } from 'node:fs'
    const read = (name) => readFileSync(name, 'utf8').trim()
    export default { network: read('join'), invite: read('demo.invite') }`,
  'launcher.mjs': `import { openUpdater } from 'upswell/updater'
    import options from './options.mjs'
    const updater = await openUpdater({ ...options, folder: './updates' })
    updater.on('error', ({ error }) => console.log('error', error))
    const app = await import(updater.url('main.mjs'))
    app.start()
    await updater.confirm()
    if (process.argv[2] === 'update') {
      updater.on('update', () => updater.close())
      if (updater.next !== null) await updater.close()
    } else await updater.close()`,
  'data.mjs': `import { readFileSync } from 'node:fs'
    import { openUpdater } from 'upswell/updater'
    import options from './options.mjs'
    const updater = await openUpdater({ ...options, folder: './updates', background: false })
    console.log(readFileSync(new URL(updater.url('index.html')), 'utf8'))
    await updater.close()`,
  'check.mjs': `import { check } from 'upswell/updater'
    import options from './options.mjs'
    const result = await check({ ...options, folder: './updates', timeoutMs: 60_000 })
    console.log(result.status)`,
  'subscribe.mjs': `import { subscribe } from 'upswell'
    import options from './options.mjs'
    const subscription = subscribe({ ...options, folder: './subscriber' })
    for await (const event of subscription) {
      if (event.tag !== 'turn') continue
      await subscription.fetch(event.release.id, './next')
      await subscription.fetch(event.release.id, './next')
      break
    }
    await subscription.close()`
}

const releaseFlags = ['--plan', 'fast', '--platform', 'any', '--alone']

/** Version 3 is bad. Every version has links, and executable bits that its content does not show. */
async function release({ linux }: Machines, version: number): Promise<void> {
  const folder = join(linux.folder, 'app')
  const otaJson = { ota: 1, name: 'app', version: `${version}.0.0`, start: ['node', 'main.mjs'] }
  removeTree(folder)
  await writeTree(folder, {
    'ota.json': JSON.stringify({ ...otaJson, state: { class: 'none' } }),
    'main.mjs': {
      exec: `import { readFileSync } from 'node:fs'
        export function start() {
          if (${version} === 3) throw new Error('bad release')
          console.log('runs', readFileSync(new URL('latest/alias', import.meta.url), 'utf8'))
        }`
    },
    'data/version': `${version}`,
    'data/alias': { link: 'version' },
    'data/large': noise(5_000_000),
    latest: { link: 'data' }
  })
  await linux.withKey('release', 'app', ...releaseFlags)
}

/** Publishes the first release and starts to seed. */
export async function startPublisher(machines: Machines): Promise<void> {
  const { linux } = machines
  await linux.withKey('init', ...networkFlags('demo', 49_912))
  const lines = await linux.run('ota-publish', 'trust', 'show')
  const network = lines.find(({ data }) => 'join' in data)?.data['join']
  assert.ok(typeof network === 'string', JSON.stringify(lines))
  await writeTree(linux.folder, { ...scripts, join: network })
  await release(machines, 1)
  await linux.start('seed', 'ota-publish', 'seed')
}

export async function runSubscriber({ foreign, linux, log }: Machines): Promise<void> {
  await foreign.run(['subscribe.mjs'])
  assert.match(readFileSync(join(linux.folder, 'next/latest/alias'), 'utf8'), /^\d$/)
  log('subscribe fetched a release')
}

export async function runUpdater(machines: Machines): Promise<void> {
  const { foreign, linux, log } = machines
  const launch = async (...args: readonly string[]): Promise<string> =>
    await foreign.run(['launcher.mjs', ...args])
  assert.equal(await launch(), 'runs 1\n')
  assert.equal(await foreign.run(['check.mjs']), 'up-to-date\n')
  await release(machines, 2)
  assert.equal(await launch('update'), 'runs 1\n')
  assert.equal(await launch(), 'runs 2\n')
  log('the updater runs version 2')

  await release(machines, 3)
  assert.equal(await launch('update'), 'runs 2\n')
  assert.match(await foreign.run(['launcher.mjs'], 1), /bad release/)
  assert.equal(await launch(), 'runs 2\n')
  log('version 3 failed and was rolled back')

  await release(machines, 4)
  assert.equal(await launch('update'), 'runs 2\n')
  assert.equal(await launch(), 'runs 4\n')
  assert.ok(readdirSync(join(linux.folder, 'updates/versions')).length <= 2, 'old versions remain')
  log('the updater runs version 4 and has removed old versions')
}

/** Continues `runUpdater` with a data release that has a validation command. */
export async function runDataRelease({ foreign, linux, log }: Machines): Promise<void> {
  const validate = { run: ['node', 'validate.cjs'] }
  await writeTree(join(linux.folder, 'site'), {
    'ota.json': JSON.stringify({ ota: 1, name: 'app', version: '5.0.0', validate }),
    'validate.cjs': "require('node:fs').readFileSync('index.html')",
    'index.html': 'data'
  })
  await linux.withKey('release', 'site', ...releaseFlags)
  assert.equal(await foreign.run(['launcher.mjs', 'update']), 'runs 4\n')
  assert.equal(await foreign.run(['data.mjs']), 'data\n')
  log('the updater validated and installed a data release')
}

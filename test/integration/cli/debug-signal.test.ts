/** SIGUSR1 opens no debugger in a process of ours, and a program that uses the library keeps it. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import test from 'brittle'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { foundNetwork } from '../../support/core/statements.ts'
import { readStatus } from '../../support/daemon/running-node.ts'
import { waitFor } from '../../support/wait.ts'

const options = { timeout: 180_000, skip: process.platform === 'win32' }

test('the launcher and the daemon ignore the signal', options, async (t) => {
  const home = await t.tmp()
  const swarm = '[swarm]\nbootstrap = "none"\nhost = "127.0.0.1"\n'
  writeFileSync(join(home, 'ota-node.toml'), `network = "${toZ32(foundNetwork().id)}"\n${swarm}`)
  // A debugger that opened all the same would take a free port.
  const env = { ...process.env, NODE_OPTIONS: '--inspect-port=0' }
  const launcher = spawn(process.execPath, ['dist/bin/ota-node.js', 'run', '--home', home], { env })
  t.teardown(() => void launcher.kill(), { order: -1 })
  let output = ''
  launcher.stderr.on('data', (text) => (output += String(text)))
  const pids = async () => (await readStatus(home))?.pids
  await waitFor('the daemon', async () => (await pids()) !== undefined, { timeoutMs: 120_000 })
  const before = (await pids())!
  for (const pid of [launcher.pid!, before.daemon]) process.kill(pid, 'SIGUSR1')
  await sleep(1_000)
  t.alike(await pids(), before)
  launcher.kill()
  await once(launcher, 'close')
  t.absent(/debugger/i.test(output), output)
})

test('each script that runs as a process of its own ignores the signal', (t) => {
  const programs = /cli\/|dashboard\/page\//
  // It ends after one packet, in a network namespace without other users.
  const brief = /probe-main/
  const scripts = globSync('lib/**/{main,*-main,starter,patch-process}.ts').filter(
    (path) => !programs.test(path.replaceAll('\\', '/')) && !brief.test(path)
  )
  t.ok(scripts.length >= 8, scripts.join(' '))
  for (const path of scripts) t.ok(/^ignoreDebugSignal\(/m.test(readFileSync(path, 'utf8')), path)
})

test('the library leaves the signal to its program', (t) => {
  const script = `await import('./dist/lib/index.js'); console.log(process.listenerCount('SIGUSR1'))`
  t.is(String(spawnSync(process.execPath, ['-e', script]).stdout).trim(), '0')
})

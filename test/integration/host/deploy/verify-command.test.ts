// The `verify` command against real apps, with a launcher in the test process.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { startTime } from '../../../../lib/host/launcher/process/pid-files.ts'
import type { CustomRelease } from '../../../support/host/test-daemon.ts'
import { local, newHome, TestHost } from '../../../support/host/test-host.ts'
import { waitFor } from '../../../support/wait.ts'

const [a, b] = ['a'.repeat(52), 'b'.repeat(52)]
const never = new AbortController().signal
const passed = { failure: null, hasOwnCommand: true }

/** Each version answers with its letter. `tests` has the script that each release verifies with. */
async function openHost(
  t: TestContext,
  tests: Record<string, string | null>,
  { timeout = 60, program = 'node' } = {}
) {
  const root = await t.tmp()
  const laid = new Map<string, CustomRelease>()
  for (const [letter, script] of Object.entries(tests)) {
    const folder = join(root, letter)
    mkdirSync(folder)
    const server = `require('http').createServer((q, r) => r.end('${letter}')).listen(process.env.PORT)`
    writeFileSync(join(folder, 'server.cjs'), server)
    const start = 'const answer = await (await fetch(process.argv[2])).text();\n'
    if (script !== null) writeFileSync(join(folder, `${letter}.mjs`), start + script)
    const run = [
      letter === 'b' ? program : 'node',
      `${letter}.mjs`,
      'http://127.0.0.1:${PORT}/',
      '{tmp}'
    ]
    const ota = {
      ota: 1,
      name: 'app',
      start: ['node', 'server.cjs'],
      env: { COLOUR: 'red' },
      listen: [{ name: 'http', default: '127.0.0.1:0' }],
      health: { interval: 0.1 },
      handover: { class: 'overlap', proxy: 'bytes', warm: 600, observe: 0 },
      state: { class: 'none' },
      shadow: { policy: 'off' },
      network: { policy: 'off' },
      ...(script !== null && { verify: { run, timeout } })
    }
    if (letter === 'a') ota.handover.warm = 0
    writeFileSync(join(folder, 'ota.json'), JSON.stringify(ota))
    laid.set(letter.repeat(52), { folder, kind: 'code' })
  }
  const host = new TestHost(t, await newHome(t), { laid, local: { ...local, env: { KEY: 'k' } } })
  await host.start()
  await host.daemon.upgradeTo(a)
  await host.daemon.until(({ op }) => op === null)
  return {
    host,
    verify: async (release: string, target: string, signal = never) =>
      await host.daemon.deployer.folders.verifyCommand.run(release, target, signal),
    async upgrade() {
      await host.daemon.upgradeTo(b)
      await host.daemon.until(({ op }) => op?.state === 'trial')
    },
    async rollBack() {
      host.daemon.dispatch({ tag: 'analysis', release: b, action: 'roll-back' })
      await host.daemon.until(({ op, pointer }) => op === null && pointer?.release === a)
    }
  }
}

test('it reaches the new version beside the old one, and its output is kept', async (t) => {
  const print = 'console.log(answer, process.env.COLOUR, process.env.KEY, process.env.PORT > 0)'
  const node = await openHost(t, { a: '', b: `${print}; process.exit(3)` })
  t.is(await node.verify(b, b), null, 'a version that does not serve has no result')
  await node.upgrade()
  t.alike(await node.verify(b, b), { failure: 'exited with code 3', hasOwnCommand: true })
  await node.rollBack()
  t.alike(await node.verify(b, a), passed, 'the old version passes its own command')
  const [failure] = node.host.daemon.deployer.failures.all
  t.alike([failure?.message, failure?.output], ['verify.run exited with code 3', 'b red k true\n'])
})

test("an old version without a command is tested with the new release's files", async (t) => {
  const node = await openHost(t, { a: null, b: "process.exit(answer === 'a' ? 0 : 1)" })
  await node.upgrade()
  await node.rollBack()
  t.alike(await node.verify(b, a), { failure: null, hasOwnCommand: false })
})

test('a command is killed at its time limit, and when its daemon has ended', async (t) => {
  const hang = `(await import('fs')).writeFileSync(process.argv[3] + '/pid', String(process.pid))
    setInterval(() => {}, 1000)`
  const late = await openHost(t, { a: hang }, { timeout: 1 })
  t.is((await late.verify(a, a))?.failure, 'did not finish within 1 s')

  const { host, verify } = await openHost(t, { a: hang })
  const path = join(host.daemon.deployer.home.appTemp, 'pid')
  const running = verify(a, a).catch(() => null)
  await waitFor('the command', () => existsSync(path) && readFileSync(path, 'utf8') !== '')
  await host.start()
  await running
  t.is(startTime(Number(readFileSync(path, 'utf8'))), null)
})

test('a detached helper outlives a command that fails, but ends with its daemon', async (t) => {
  const script = `const { spawn } = await import('child_process'), fs = await import('fs')
    const path = process.argv[3] + '/pid', isFirst = !fs.existsSync(path)
    fs.writeFileSync(path, String(spawn('sleep', ['60'], { detached: true, stdio: 'ignore' }).pid))
    if (isFirst) process.exit(1)`
  const { host, verify } = await openHost(t, { a: script })
  const helper = () => Number(readFileSync(join(host.daemon.deployer.home.appTemp, 'pid'), 'utf8'))
  t.is((await verify(a, a))?.failure, 'exited with code 1')
  const first = helper()
  t.not(startTime(first), null)
  process.kill(first)
  const running = verify(a, a).catch(() => null)
  await waitFor('the second helper', () => helper() !== first && startTime(helper()) !== null)
  await host.start()
  await running
  // The new daemon does not wait for the helper's end. By itself, the helper ends after a minute.
  await t.execution(waitFor('its end', () => startTime(helper()) === null, { timeoutMs: 10_000 }))
})

test('a detached helper outlives a command that passes', async (t) => {
  const script = `const { spawn } = await import('child_process'), fs = await import('fs')
    const { pid } = spawn('sleep', ['60'], { detached: true, stdio: 'ignore' })
    fs.writeFileSync(process.argv[3] + '/pid', String(pid))
    process.exit()`
  const { host, verify } = await openHost(t, { a: script })
  t.alike(await verify(a, a), passed)
  const helper = Number(readFileSync(join(host.daemon.deployer.home.appTemp, 'pid'), 'utf8'))
  t.not(startTime(helper), null)
  process.kill(helper)
})

test('a host that lacks the program does not upgrade, and the release is not blamed', async (t) => {
  const { host } = await openHost(t, { a: '', b: '' }, { program: 'no-such-program' })
  void host.daemon.upgradeTo(b)
  const { quarantine, pointer } = await host.daemon.until((state) => state.quarantine.length > 0)
  t.alike([quarantine[0]?.why, pointer?.release], ['host', a])
})

test('a pass removes the record of an earlier failure', async (t) => {
  const once = `const fs = await import('fs'), mark = process.argv[3] + '/ran'
    if (!fs.existsSync(mark)) { fs.writeFileSync(mark, ''); process.exit(1) }`
  const { host, verify } = await openHost(t, { a: once })
  const { failures } = host.daemon.deployer
  t.alike([(await verify(a, a))?.failure, failures.all.length], ['exited with code 1', 1])
  t.alike([await verify(a, a), failures.all], [passed, []])
})

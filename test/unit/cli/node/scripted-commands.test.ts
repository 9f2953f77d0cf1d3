/** What scripts and hooks rely on: exit codes, and commands that return. */
import test from 'brittle'
import type { ConfigMistake } from '../../../../lib/daemon/status/local-notices.ts'
import { callHook, isHookRunning } from '../../../../lib/host/deploy/state/local-hook.ts'
import { runNodeCli } from '../../../support/cli/node-cli.ts'
import { serveNode } from '../../../support/cli/served-node.ts'

test('status fails after a reload with a mistake, and still shows the node', async (t) => {
  const home = await t.tmp()
  const text = 'unknown key startTimeot'
  let mistake: ConfigMistake = { text, isReloaded: false }
  await serveNode(t, home, [], { configMistake: async () => mistake })
  const status = async () => {
    const { exit, stdout } = await runNodeCli(['status', '--home', home], {})
    return [exit, stdout.includes(text), stdout.includes('1.0.0')]
  }
  t.alike(await status(), [0, true, true])
  mistake = { text, isReloaded: true }
  t.alike(await status(), [75, true, true])
  t.is((await runNodeCli(['status', '--json', '--home', home], {})).final?.code, 'RELOAD_FAILED')
})

test('status fails whenever it prints PROBLEM, and why lists the commands', async (t) => {
  const home = await t.tmp()
  const { node } = await serveNode(t, home)
  const status = await node.status()
  const errors = { outcome: 'failed', count: 9, requests: 90, spanMs: 60_000, usualPpm: 0 }
  const crashing = { name: 'mail', state: 'crashing', dueMs: null, exit: '' }
  const samples = [
    [{ errors }, 20],
    [{ processes: [crashing] }, 20],
    [{ processes: [{ ...crashing, state: 'missed' }] }, 0],
    [{}, 0]
  ] as const
  for (const [faults, code] of samples) {
    node.status = async () => ({ ...status, faults })
    const { exit, stdout } = await runNodeCli(['status', '--home', home], {})
    t.alike([exit, stdout.includes('PROBLEM')], [code, code !== 0], stdout)
    t.is((await runNodeCli(['status', '--json', '--home', home], {})).exit, code)
  }
  node.status = async () => ({ ...status, faults: { processes: [crashing] } })
  const { stdout } = await runNodeCli(['why', '--home', home], {})
  t.ok(/ota-node logs .*--process mail/.test(stdout) && !stdout.includes('ota-node why'), stdout)
})

test('rollback waits unless a hook runs', { skip: process.platform === 'win32' }, async (t) => {
  const home = await t.tmp()
  const { node } = await serveNode(t, home, [], { isHookRunning })
  const [status, from] = [await node.status(), node.runs() ?? '']
  node.rollback = async () => ({ from, to: from, leaves: null })
  node.status = async () => ({ ...status, state: 'back' })
  const hasWaited = async (): Promise<boolean> => {
    const { exit, stderr } = await runNodeCli(['rollback', '--timeout', '1s', '--home', home], {})
    t.is(exit, 75)
    return stderr.includes('has not finished')
  }
  const stop = new AbortController()
  const call = { when: 'after', argv: ['sleep', '60'], env: {}, dialect: 'upswell' } as const
  const hook = callHook({ ...call, timeoutMs: 60_000, signal: stop.signal })
  t.is(await hasWaited(), false)
  stop.abort()
  await hook
  t.is(await hasWaited(), true)
})

test('restart answers for a late first install', async (t) => {
  const home = await t.tmp()
  const { node } = await serveNode(t, home, [], { restart: async () => 'by a handover' })
  const restart = async () => (await runNodeCli(['restart', '--home', home], {})).stdout
  t.ok((await restart()).includes('by a handover'))
  node.runs = () => null
  node.restartLateInstall = async () => true
  t.ok((await restart()).includes('a fresh process of the app is serving'))
})

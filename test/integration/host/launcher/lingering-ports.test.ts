/** A start waits for a port that the connections of a stopped program still hold. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import test, { type TestContext } from 'brittle'
import { noop } from '../../../../lib/core/base/noop.ts'
import { LingeringPorts } from '../../../../lib/host/launcher/sockets/port-owner.ts'
import { openRig } from '../../../support/host/launcher-rig.ts'
import { stopClock } from '../../../support/host/proxies.ts'
import { enterOwnNetwork } from '../../../support/own-network.ts'
import { skipWithout } from '../../../support/programs.ts'

const options = { timeout: 120_000, skip: !enterOwnNetwork(['ip']) }

/** Node always sets SO_REUSEADDR, so the program is in Python. */
async function startProgram(t: TestContext, port: number, before: string, after: string) {
  const script = `import socket as k, time
s = k.socket(); ${before}; s.bind(('127.0.0.1', ${port})); ${after}; time.sleep(600)`
  const child = spawn('python3', ['-uc', script], { stdio: ['ignore', 'pipe', 'inherit'] })
  t.teardown(() => void child.kill())
  await once(child.stdout, 'data')
  return child
}

for (const [port, option, lingers] of [
  [7401, 'SO_KEEPALIVE', true],
  [7402, 'SO_REUSEADDR', false],
  [7403, 'SO_REUSEPORT', false]
] as const) {
  test(`after a program with ${option}, a start waits: ${lingers}`, options, async (t) => {
    if (skipWithout(t, 'python3')) return
    const accept = "s.listen(); print(); c = s.accept()[0]; c.send(b'x')"
    const child = await startProgram(t, port, `s.setsockopt(k.SOL_SOCKET, k.${option}, 1)`, accept)
    const peer = connect(port, '127.0.0.1')
    await once(peer, 'data')
    const [declared, observed] = [new LingeringPorts(), new LingeringPorts()]
    const address = [`127.0.0.1:${port}`]
    t.is(await declared.mustWait(address, noop), false, 'a listener will not go away')
    observed.observe(child.pid!)
    child.kill()
    await Promise.all([once(child, 'exit'), once(peer, 'close')])
    const clock = stopClock(t)
    const notes: string[] = []
    t.is(await observed.mustWait([], noop), lingers, 'the port need not be declared')
    for (const expected of [lingers, lingers, false]) {
      t.is(await declared.mustWait(address, (text) => notes.push(text)), expected)
      clock.advance(70_000)
    }
    t.is(notes.length, Number(lingers))
  })
}

test('the app starts once its port is free, without a failure', options, async (t) => {
  if (skipWithout(t, 'python3')) return
  const rig = await openRig(t)
  const release = '1'.repeat(52)
  await rig.install(release, 'good', {
    start: ['node', '-e', "require('net').createServer().listen(7404, '127.0.0.1')"],
    startTimeout: 2,
    listen: [{ name: 'p2p', default: '127.0.0.1:7404' }],
    health: { probe: { http: undefined, expect: undefined, tcp: 'p2p' } },
    handover: { class: 'exclusive', proxy: 'off' }
  })
  const holder = await startProgram(t, 7404, 'pass', 'print()')
  await rig.start('a', release)
  await sleep(2_500)
  t.is((await rig.view()).slots.a?.status, 'waiting')
  t.alike(rig.events, [], 'the wait is no part of the start timeout')
  holder.kill()
  await rig.waitFor('healthy', 'a')
})

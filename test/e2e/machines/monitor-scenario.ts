/** Under systemd: `setup` undoes settings that fail, and the monitor's service reports a lost server. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { MINUTE } from '../../../lib/core/base/units.ts'
import type { FleetEvent } from '../../../lib/publisher/dashboard/events.ts'
import { waitFor } from '../../support/wait.ts'
import type { CaseContext } from '../install/matrix.ts'
import { until } from '../platforms/foreign-node.ts'
import { run } from './debian.ts'
import type { Container } from './machine.ts'
import { withWorkingTree } from './seeder-scenario.ts'

const hookPort = 9_900
const hook = `http://127.0.0.1:${hookPort}`
const blocked = '127.0.0.2'

/** In the suite's own network namespace. The rule for local addresses has to come later. */
function dropPacketsTo(address: string): void {
  const rules = ['add pref 2 lookup local', 'del pref 0', `add pref 1 to ${address} unreachable`]
  for (const rule of rules) run('ip', ['rule', ...rule.split(' ')])
}

async function refusal(machine: Container, command: string): Promise<string> {
  return await machine.sh(`if ${command} 2>&1; then exit 1; fi`)
}

async function checkSettings(machine: Container, { log }: CaseContext): Promise<void> {
  await machine.sh(`ota-publish release app --alone --yes --passphrase-fd 3 3<passphrase
    systemd-run --setenv=HOME=/root ota-publish seed`)
  const taken = `--tcp ${hookPort}`
  assert.match(await refusal(machine, `ota-node setup demo.invite ${taken}`), /nothing was changed/)
  // The monitor draws its slot from the upper half.
  await machine.sh(
    'test ! -e /var/lib/upswell/demo; ota-node setup demo.invite --name web-1 --slot 0'
  )
  const state = 'cd /var/lib/upswell/demo; cat ota-node.toml run/pids/[ab]'
  const before = await machine.sh(state)
  const settings = [
    [taken, /cannot accept peers on TCP port/],
    ['--port 49911', /cannot accept peers on UDP port/],
    ['--host 192.0.2.1', /cannot listen on 192.0.2.1/],
    [`--host ${blocked}`, /has lost all its peers/]
  ] as const
  dropPacketsTo(blocked)
  for (const [flags, message] of settings) {
    await machine.untilStatus('ota-node status', 'a peer', ({ peers }) => peers > 0)
    const output = await refusal(machine, `ota-node setup ${flags}`)
    assert.match(output, message)
    assert.match(output, /previous settings were put back/)
    assert.equal(
      await machine.sh(state),
      before,
      'the file and the process of the app are the same'
    )
  }
  assert.match(await machine.sh('ota-node setup --tcp 9901 && ota-node status'), /tcp:\S+:9901#/)
  log('setup undoes a port that is taken, and an address that is missing or cuts the node off')
}

async function checkReadOnlyHome(machine: Container, { log }: CaseContext): Promise<void> {
  const home = '/var/lib/upswell/demo'
  await machine.sh('systemctl stop ota-node@demo')
  assert.match(await machine.sh('ota-publish nodes'), /web-1 .*offline .*shut down/)
  await machine.sh(`mount --bind -o ro ${home} ${home}
    systemctl start --no-block ota-node@demo`)
  await until(
    'the app',
    async () => (await fetch('http://127.0.0.1:8080/').catch(() => null)) !== null
  )
  await until('the problem', async () =>
    /web-1: cannot write to its disk/.test(await machine.sh('ota-publish status || true'))
  )
  await machine.sh(`mount -o remount,bind,rw ${home}`)
  await until('the daemon', async () =>
    /running +1.0.0/.test(await machine.sh('ota-node status || true'))
  )
  log('an app with a user of its own starts from a read-only home')
}

async function checkMonitor(
  machine: Container,
  { log }: CaseContext,
  events: readonly FleetEvent[]
): Promise<void> {
  const install = 'ota-publish dashboard --install --home /nowhere --invite demo.invite --webhook'
  assert.match(await refusal(machine, `${install} ${hook}/wrong`), /HTTP status 404/)
  assert.match(await machine.sh(`${install} '${hook}/right?a=$b'`), /the monitor runs at http/)
  assert.deepEqual(
    events.map(({ event }) => event),
    ['test']
  )
  const unit = await machine.sh('basename /etc/systemd/system/ota-monitor@*')
  const pid = `$(systemctl show --value --property MainPID ${unit})`
  assert.match(await machine.sh(`stat -c %U /proc/${pid}`), /^upswell-monitor-/)
  assert.doesNotMatch(await machine.sh(`systemctl show ${unit}; cat /proc/${pid}/cmdline`), /right/)
  await machine.sh(`kill -9 ${pid}`)
  await until('the restarted monitor to hear the server', async () => {
    const fleet = await fetch('http://127.0.0.1:7480/api/fleet').catch(() => null)
    return (await fleet?.text())?.includes('web-1') === true
  })
  await machine.sh(`mkdir /etc/systemd/system/ota-node@demo.service.d
    printf '[Service]\\nRestart=no\\n' > /etc/systemd/system/ota-node@demo.service.d/once.conf
    systemctl daemon-reload; systemctl kill --signal KILL ota-node@demo`)
  const isTold = (): boolean =>
    events.some(({ problems }) => problems?.some(({ node }) => node?.name === 'web-1'))
  await waitFor('the webhook', isTold, { timeoutMs: 3 * MINUTE, everyMs: 500 })
  log('the monitor runs as a user of its own, is restarted, and reports a server that vanishes')
}

export async function monitorScenario(context: CaseContext): Promise<void> {
  const events: FleetEvent[] = []
  const receiver = createServer((request, response) => {
    void text(request).then((body) => {
      const isRight = request.url === '/right?a=$b'
      if (isRight) events.push(JSON.parse(body) as FleetEvent)
      return response.writeHead(isRight ? 200 : 404).end()
    })
  })
  await once(receiver.listen(hookPort, '127.0.0.1'), 'listening')
  try {
    await withWorkingTree(context, async (machine) => {
      await checkSettings(machine, context)
      await checkReadOnlyHome(machine, context)
      await checkMonitor(machine, context, events)
    })
  } finally {
    receiver.close()
  }
}

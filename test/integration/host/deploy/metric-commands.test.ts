// Readings that come from commands, beside a real app.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { local, newHome, TestHost } from '../../../support/host/test-host.ts'
import { waitFor } from '../../../support/wait.ts'

const release = 'a'.repeat(52)

test('a reading is the one number that its command prints, and a failure has a cause', async (t) => {
  const root = await t.tmp()
  const [folder, script] = [join(root, 'app'), join(root, 'script')]
  const read = {
    height: { gauge: ['sh', script, '{state}'], scale: 2, bad: 'down' },
    clock: { counter: ['date', '+%s%N'], scale: 1e-9 }
  }
  const ota = {
    ota: 1,
    name: 'app',
    start: ['sleep', '600'],
    env: { HEIGHT: '21' },
    health: { probe: { alive: 0.1 }, interval: 0.1 },
    handover: { warm: 0, observe: 0 },
    state: { class: 'none' },
    metrics: { interval: 0.3, read }
  }
  mkdirSync(folder)
  writeFileSync(join(folder, 'ota.json'), JSON.stringify(ota))
  writeFileSync(script, 'test "$1" = "$OTA_STATE_DIR" && test -e ota.json && echo "$HEIGHT"')
  const laid = new Map([[release, { folder, kind: 'code' as const }]])
  const host = new TestHost(t, await newHome(t), { laid, local })
  await host.start()
  await host.daemon.upgradeTo(release)
  const { live } = await host.daemon.until(({ op }) => op === null)
  const { traffic } = host.daemon.deployer
  const totals = async () => (await traffic.read()).apps[0]?.metrics ?? {}
  await waitFor('both readings', async () => Object.keys(await totals()).length === 2)
  const { height, clock } = await totals()
  t.is(height!.sum / height!.count, 42, "it has the app's environment and folder")
  t.ok(clock!.sum > 0, 'a counter gives a rate')

  const outcomes = {
    'echo warning >&2; echo 4': 8,
    true: 'its command printed nothing',
    'echo 1; echo 2': 'its command printed something other than one number',
    'yes 1 | tr -d "\n" | head -c 300': 'its command printed something other than one number',
    'echo 4; exit 3': 'its command exited with code 3'
  }
  for (const [line, expected] of Object.entries(outcomes)) {
    writeFileSync(script, line)
    const [reading] = (await traffic.readNow(live))!
    t.is(reading!.failure?.cause ?? reading!.value, expected, line)
  }
})

// The commands of `verify.peer` beside a real app.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { noop } from '../../../../lib/core/base/noop.ts'
import { PeerTestRecord } from '../../../../lib/host/deploy/health/peer-test-record.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { local, newHome, TestHost } from '../../../support/host/test-host.ts'

const release = 'a'.repeat(52)
const never = new AbortController().signal

test('the address is limited text from stdout, and reaches the test unchanged', async (t) => {
  const root = await t.tmp()
  const [folder, script] = [join(root, 'app'), join(root, 'script')]
  const ota = {
    ota: 1,
    name: 'app',
    start: ['sleep', '600'],
    health: { probe: { alive: 0.1 }, interval: 0.1 },
    handover: { warm: 0, observe: 0 },
    state: { class: 'none' },
    verify: { peer: { address: ['sh', script], run: ['sh', script], timeout: 3 } }
  }
  mkdirSync(folder)
  writeFileSync(join(folder, 'ota.json'), JSON.stringify(ota))
  const laid = new Map([[release, { folder, kind: 'code' as const }]])
  const host = new TestHost(t, await newHome(t), { laid, local })
  await host.start()
  await host.daemon.upgradeTo(release)
  await host.daemon.until(({ op }) => op === null)
  const { peerCommands } = host.daemon.deployer.folders
  const outcomes = {
    'echo warning >&2; echo one; echo two': 'one\ntwo',
    true: 'printed nothing',
    'yes | head -c 9999': 'printed more than 1024 bytes',
    "printf 'a\\033[2J'": 'printed something other than text',
    "printf 'a\\377'": 'printed something other than text',
    'echo host --output': 'printed a word that begins with "-"',
    'echo host; exit 3': 'exited with code 3'
  }
  for (const [line, expected] of Object.entries(outcomes)) {
    writeFileSync(script, line)
    const result = await peerCommands.address(release, never)
    t.is(result?.failure ?? result?.address, expected, line)
  }

  const address = '$(echo a); {state} ${PORT} "é"\nb'
  writeFileSync(script, `printf %s "$OTA_PEER" >${root}/seen`)
  t.alike(await peerCommands.test(release, address, never), { failure: null })
  t.is(readFileSync(join(root, 'seen'), 'utf8'), address)
  writeFileSync(script, 'echo connecting; missing-tool')
  await peerCommands.test(release, 'a', never)
  const broken = { release, command: 'run', cause: 'failed' } as const
  await peerCommands.record.setBroken(broken)
  writeFileSync(script, 'sleep 600')
  const reloaded = new PeerTestRecord({
    home: host.daemon.deployer.home,
    clock: realClock(),
    disk: realDisk(),
    log: noop
  })
  await reloaded.load()
  const [printed, tested] = reloaded.failures
  t.alike([printed?.message, printed?.output], ['verify.peer.address exited with code 3', 'host\n'])
  t.is(tested?.message, 'verify.peer.run against another node exited with code 127')
  t.ok(/^connecting\n.*missing-tool/.test(tested!.output), 'a later daemon has the last lines')
  t.alike(reloaded.broken, broken)
  t.ok((await peerCommands.test(release, 'a', never))?.failure, 'a test that hangs has failed')
  t.is(await peerCommands.test(release, 'a', AbortSignal.timeout(100)), null)
  t.is(await peerCommands.test('b'.repeat(52), 'a', never), null)
})

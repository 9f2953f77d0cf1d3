/** Tests a subscription's persisted key and state file. */
import test from 'brittle'
import { equal, fromText, toText } from '../../../../lib/core/base/bytes.ts'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { openIdentity } from '../../../../lib/net/replica/identity.ts'
import { SubscriptionStateFile } from '../../../../lib/library/subscribe/state-file.ts'
import { realRandom } from '../../../../lib/host/system/random.ts'
import { MemoryDisk } from '../../../support/core/memory-disk.ts'
import { idOf } from '../../../support/core/statements.ts'

const silent = (): void => {}
const raw = { format: 'raw' } as const
const random = realRandom()
const release = toZ32(idOf(1))

test('a subscription keeps its key across a restart', async (t) => {
  const disk = new MemoryDisk()
  const first = await openIdentity({ disk, random, nowMs: 0 }, 'home', raw)
  const second = await openIdentity({ disk: disk.fork(), random, nowMs: 0 }, 'home', raw)
  t.ok(equal(first.pair.key, second.pair.key), 'the same key')
  const other = await openIdentity({ disk: new MemoryDisk(), random, nowMs: 0 }, 'home', raw)
  t.absent(equal(first.pair.key, other.pair.key), 'another home gets a different key')
})

test('a key file of the wrong length is rejected and left intact', async (t) => {
  const disk = new MemoryDisk()
  await disk.writeDurable('home/node.key', fromText('short'))
  await t.exception(
    openIdentity({ disk, random, nowMs: 0 }, 'home', raw),
    /CONFIG_INVALID|has 5 bytes/
  )
  t.is(toText((await disk.read('home/node.key'))!), 'short')
})

test('the running and previous releases survive a restart', async (t) => {
  const disk = new MemoryDisk()
  const state = await SubscriptionStateFile.open(disk, silent, 'home')
  state.set({ running: release })
  state.set({ running: null, previous: release })
  await state.close()
  const reopened = await SubscriptionStateFile.open(disk.fork(), silent, 'home')
  t.is(reopened.value.running, null)
  t.is(reopened.value.previous, release)
})

test('S104 brakes and beacons survive a restart with their receipt times', async (t) => {
  const disk = new MemoryDisk()
  const state = await SubscriptionStateFile.open(disk, silent, 'home')
  const kept = [{ wire: Uint8Array.of(1, 50, 255), receivedMs: 1_760_000_000_000 }]
  state.set({ kept })
  await state.close()
  const reopened = await SubscriptionStateFile.open(disk.fork(), silent, 'home')
  t.alike([...reopened.value.kept[0]!.wire], [1, 50, 255])
  t.is(reopened.value.kept[0]?.receivedMs, 1_760_000_000_000)
  const { rollout } = reopened.value
  const earlier = { v: 1, running: null, previous: null, rollout }
  await disk.writeDurable('home/memory.json', fromText(JSON.stringify(earlier)))
  const old = await SubscriptionStateFile.open(disk.fork(), silent, 'home')
  t.alike(old.value.kept, [], 'older files have no evidence')
  for (const invalid of ['"x"', '[["zz",1]]', '[["01","now"]]', '[7]']) {
    const text = JSON.stringify(earlier).replace('{', `{"kept":${invalid},`)
    await disk.writeDurable('home/memory.json', fromText(text))
    const logged: string[] = []
    await SubscriptionStateFile.open(disk.fork(), (event) => logged.push(event), 'home')
    t.alike(logged, ['subscribe.memory-lost'], invalid)
  }
})

test('a trial with a damaged release id is logged as lost memory', async (t) => {
  const disk = new MemoryDisk()
  const state = await SubscriptionStateFile.open(disk, silent, 'home')
  const trial = {
    release,
    resume: 0,
    startedMs: 0,
    state: 'running',
    cause: 'none',
    tries: 0
  } as const
  state.set({ trial })
  await state.close()
  t.alike((await SubscriptionStateFile.open(disk.fork(), silent, 'home')).value.trial, trial)
  const text = toText((await disk.read('home/memory.json'))!)
  await disk.writeDurable(
    'home/memory.json',
    fromText(text.replace(release, `!${release.slice(1)}`))
  )
  const logged: string[] = []
  const reopened = await SubscriptionStateFile.open(
    disk.fork(),
    (event) => logged.push(event),
    'home'
  )
  t.alike([reopened.value.trial, logged], [null, ['subscribe.memory-lost']])
})

test('the same value is not written twice', async (t) => {
  const disk = new MemoryDisk()
  const state = await SubscriptionStateFile.open(disk, silent, 'home')
  state.set({ running: release })
  state.set({ running: release })
  await state.close()
  t.is(disk.journal.length, 1)
})

test('a corrupt state file is reset and logged', async (t) => {
  for (const text of ['', 'null', '{"v":2}', '{"v":1,"running":7}', '{"v":1,"running":"zz"}']) {
    const disk = new MemoryDisk()
    await disk.writeDurable('home/memory.json', fromText(text))
    const logged: string[] = []
    const state = await SubscriptionStateFile.open(disk, (event) => logged.push(event), 'home')
    t.is(state.value.running, null, text)
    t.alike(logged, ['subscribe.memory-lost'])
  }
})

test('writes resume after a full disk', async (t) => {
  const disk = new MemoryDisk()
  const state = await SubscriptionStateFile.open(disk, silent, 'home')
  disk.beforeWrite = () => {
    throw new OtaError('NO_SPACE', 'the disk is full')
  }
  state.set({ running: null, previous: release })
  await state.close()
  disk.beforeWrite = silent
  state.set({ running: release })
  await state.close()
  const reopened = await SubscriptionStateFile.open(disk, silent, 'home')
  t.is(reopened.value.running, release)
})

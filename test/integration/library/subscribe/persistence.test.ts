/** Tests how a subscription persists decisions and evidence. */
import test from 'brittle'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import type { Disk } from '../../../../lib/core/base/ports.ts'
import { DAY, HOUR } from '../../../../lib/core/base/units.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realRandom } from '../../../../lib/host/system/random.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { EventStream } from '../../../../lib/library/subscribe/event-stream.ts'
import { SubscriptionNode } from '../../../../lib/library/subscribe/subscription-node.ts'
import { SubscriptionStateFile } from '../../../../lib/library/subscribe/state-file.ts'
import { brake } from '../../../support/core/role-evidence.ts'
import {
  subscribeTo,
  socketTimeout,
  platform
} from '../../../support/library/subscription-helpers.ts'
import { immediatePolicy, LoopbackPublisher } from '../../../support/library/loopback-publisher.ts'

test('no evidence is signed until the decision is on disk', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const first = await publisher.release(1, { 'index.html': 'one' }, { policy: immediatePolicy })
  const folder = publisher.folder('member')
  const real = realDisk()
  let isFull = true
  const disk: Disk = {
    ...real,
    writeDurable: async (path, bytes) => {
      if (isFull && path.endsWith('memory.json')) throw new OtaError('NO_SPACE', 'the disk is full')
      await real.writeDurable(path, bytes)
    }
  }
  let onWriteFailed = noop
  const log = (event: string): void => {
    if (event === 'subscribe.write-failed') onWriteFailed()
  }
  const events = new EventStream()
  const swarm = { host: '127.0.0.1', peers: [publisher.address], bootstrap: [] }
  const follower = new SubscriptionNode(
    { clock: realClock(), random: realRandom(), disk, log },
    { ...swarm, network: publisher.join, folder, running: first.name, invite: publisher.invite() },
    { platform, events }
  )
  t.teardown(() => follower.close(), { order: 0 })
  const turn = events.once('turn')
  await follower.ready()
  const second = await publisher.release(2, { 'index.html': 'two' }, { policy: immediatePolicy })
  await turn
  await new Promise<void>((resolve) => {
    onWriteFailed = resolve
    follower.count('step', 1)
  })
  t.is(await disk.read(`${folder}/said`), null)

  isFull = false
  follower.count('step', 2)
  await publisher.waitForReport(second.id, () => true)
  t.not(await disk.read(`${folder}/said`), null, 'the delayed enrolment is signed')
})

test(
  'S104 a brake in memory.json keeps its receipt time in the evidence file',
  socketTimeout,
  async (t) => {
    const publisher = await LoopbackPublisher.create(t)
    const { id: release } = await publisher.release(
      1,
      { 'index.html': 'one' },
      { policy: immediatePolicy }
    )
    const first = subscribeTo(t, publisher)
    await first.once('turn')
    await first.close()
    const openMemory = () =>
      SubscriptionStateFile.open(realDisk(), noop, publisher.folder('follower'))
    const receivedMs = Math.floor(Date.now() / HOUR - 2) * HOUR
    const { wire } = brake({ network: publisher.network.id, release, by: 1, atMs: receivedMs })
    const memory = await openMemory()
    memory.set({ kept: [{ wire, receivedMs }] })
    await memory.close()

    for (const source of ['memory.json', 'evidence']) {
      const subscription = subscribeTo(t, publisher, { peers: [] })
      t.is((await subscription.once('brake')).untilMs, receivedMs + DAY, `read from ${source}`)
      await subscription.close()
      t.alike((await openMemory()).value.kept, [])
    }
  }
)

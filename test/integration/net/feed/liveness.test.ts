/** Detection of signer feeds that have gone silent. */
import test from 'brittle'
import { feedKey } from '../../../../lib/core/artifact/core-hasher.ts'
import type { FeedAlarm } from '../../../../lib/net/feed/signer-feeds/feed-reader.ts'
import { ReleaseStore } from '../../../../lib/net/feed/release-store.ts'
import {
  initialLiveness,
  updateLiveness,
  type FeedLiveness
} from '../../../../lib/net/feed/signer-feeds/feed-set.ts'
import { fromText, toHex } from '../../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { realRandom } from '../../../../lib/host/system/random.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { MemoryDisk } from '../../../support/core/memory-disk.ts'
import { link, openStore, signer } from '../../../support/net/feed/stores.ts'
import { until } from '../../../support/wait.ts'

const quiet = { elapsedMs: 30 * SECOND, hasPeers: true, hasResponded: false }

function after(
  polls: number,
  poll: typeof quiet,
  from: FeedLiveness = initialLiveness
): FeedLiveness {
  let liveness = from
  for (let count = 0; count < polls; count++) liveness = updateLiveness(liveness, poll)
  return liveness
}

test('S35 a feed is dead after seven days of silence among peers, not before', (t) => {
  const polls = (7 * DAY) / quiet.elapsedMs
  t.is(after(polls - 1, quiet).isDead, false)
  t.alike(after(polls, quiet), { silentMs: 7 * DAY, isDead: true })
  t.alike(after(2 * polls, quiet).silentMs, 7 * DAY, 'the counter stops increasing')
})

test('S35 time without peers or in suspend does not count as silence', (t) => {
  t.alike(after(100_000, { ...quiet, hasPeers: false }), initialLiveness)
  t.alike(updateLiveness(initialLiveness, { ...quiet, elapsedMs: 30 * DAY }), {
    silentMs: MINUTE,
    isDead: false
  })
})

test('S35 any activity makes a dead feed live again', (t) => {
  const dead = { silentMs: 7 * DAY, isDead: true }
  t.alike(updateLiveness(dead, { ...quiet, hasResponded: true }), initialLiveness)
  t.alike(
    updateLiveness(dead, { ...quiet, hasPeers: false }),
    dead,
    'time without peers is not counted'
  )
})

test('S35 FEED_DEAD reports the dead feed across restarts; the live feed keeps working', async (t) => {
  const top = await t.tmp()
  const clock = new DrivenClock()
  // This disk keeps notes and proofs across restarts; cores are in the real folder.
  const disk = new MemoryDisk()
  const [deadKey, pair] = [feedKey(signer(1).key), signer(2)]
  const live = await openStore(t, `${top}/live`)
  const own = await live.store.ownFeed(pair)
  await own.append(fromText('alive'))
  const start = async () => {
    const events: string[] = []
    const log = (event: string): void => void events.push(event)
    const store = new ReleaseStore(clock, realRandom(), log, { disk, folder: `${top}/node` })
    await store.ready()
    t.teardown(async () => await store.close(), { order: 2 })
    const [texts, alarms] = [[] as string[], [] as FeedAlarm[]]
    store.onBlock((_feed, _index, bytes) => texts.push(Buffer.from(bytes).toString()) > 0)
    store.onAlarm((alarm) => alarms.push(alarm))
    await store.openFeeds([deadKey, own.key])
    const isDead = (key: Uint8Array) =>
      store.feeds().find((view) => toHex(view.key) === toHex(key))?.isDead
    return { store, events, texts, alarms, isDead }
  }
  const note = `${top}/node/feeds/${toHex(deadKey)}.silent`

  const first = await start()
  await clock.drive(8 * DAY)
  t.is(first.isDead(deadKey), false, 'not dead without peers')
  const connection = link(t, live, first)
  await until(() => first.texts.length === 1)
  await clock.drive(6 * DAY)
  await until(async () => (await disk.read(note)) !== null)
  t.alike(first.alarms, [])
  await connection.cut()
  await first.store.close()

  const second = await start()
  link(t, live, second)
  await until(() => second.texts.length === 1)
  await clock.drive(DAY + 2 * HOUR)
  await until(() => second.alarms.length === 1)
  t.is(second.alarms[0]?.code, 'FEED_DEAD')
  t.ok(second.alarms[0]!.text.includes(toZ32(deadKey)), 'the alarm identifies the feed')
  t.alike([second.isDead(deadKey), second.isDead(own.key)], [true, false])
  await own.append(fromText('still'))
  await until(() => second.texts.length === 2)
  await clock.drive(HOUR)
  t.is(second.alarms.length, 1, 'the alarm is raised once')
  await second.store.close()

  const third = await start()
  await clock.drive(MINUTE)
  await until(() => third.alarms.length === 1)
  t.is(third.alarms[0]?.code, 'FEED_DEAD', 'reported once after each start')

  const revived = await openStore(t, `${top}/risen`)
  await (await revived.store.ownFeed(signer(1))).append(fromText('back'))
  link(t, revived, third)
  await until(() => third.texts.includes('back'))
  await clock.drive(MINUTE)
  await until(() => third.events.includes('feed-back'))
  t.is(third.isDead(deadKey), false)
  await until(async () => (await disk.read(note)) === null)
  await third.store.close()
})

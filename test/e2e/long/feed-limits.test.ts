// A running node reads feeds at each limit, and just above it.
import test from 'brittle'
import Corestore from 'corestore'
import { alloc, concat, type Bytes } from '../../../lib/core/base/bytes.ts'
import * as limits from '../../../lib/core/base/limits.ts'
import { HOUR } from '../../../lib/core/base/units.ts'
import { encodeCanonical, STATEMENT } from '../../../lib/core/records/authority/statement.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import * as build from '../../support/core/statements.ts'
import { ScriptedNetwork, upTo } from '../../support/daemon/scripted-network.ts'

const slow = { timeout: HOUR }

const junk = (count: number): Bytes[] => upTo(count).map(() => alloc(1))

test('a feed is read up to its limits, and ignored beyond them', slow, async (t) => {
  const store = new Corestore(await t.tmp())
  t.teardown(() => store.close(), { order: 2 })
  const tails = [0, 1].flatMap((over) => [
    [alloc(limits.feedBlockBytesMax + over)],
    junk(limits.feedJunkBlocksMax - 1 + over)
  ])
  t.is(tails.length, limits.feedsMax)
  const cores = tails.map((_, index) => {
    const { key: publicKey, secret: secretKey } = build.nodePair(index)
    const manifest = { version: 1, signers: [{ publicKey }] }
    return store.get({ manifest, keyPair: { publicKey, secretKey } })
  })
  for (const core of cores) await core.ready()
  const feeds = cores.map(({ key }) => key)
  const network = await ScriptedNetwork.start(t, { feeds })
  for (const [index, core] of cores.entries()) {
    await core.append([build.wire(network.release(index + 1)), ...(tails[index] ?? [])])
  }
  store.replicate((await network.connect()).stream)
  const isRead = async (): Promise<boolean> => {
    const { feeds: views, channels } = await network.held()
    const states = feeds.map((feed) => views.find(({ key }) => key === toZ32(feed))?.state)
    const numbers = channels[0]?.releases.map(({ seq }) => seq)
    return `${states.join()} ${numbers?.join()}` === 'reading,reading,junk,junk 3,2,1'
  }
  await network.node.until('the releases that no junk hides', isRead, HOUR / 4)

  // The list of feeds is followed by two protocol versions and the count of extensions.
  const valid = network.trust({ version: 2 })
  const { body } = valid
  const list = concat([Uint8Array.of(feeds.length + 1), ...feeds, build.idOf(1)])
  const tooMany = concat([body.subarray(0, 32 - 3 - list.length), list, body.subarray(-3)])
  const canonical = encodeCanonical(network.id, STATEMENT.trust, tooMany)
  const signed = build.signed({ ...valid, body: tooMany, canonical, entries: [] }, [1, 2])
  t.is(await network.importStatements([signed]), 'OVER_LIMIT', 'one more feed')
  t.is((await network.held()).feeds.length, limits.feedsMax)
})

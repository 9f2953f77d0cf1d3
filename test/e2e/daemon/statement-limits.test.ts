// What a running node keeps at each limit of its statements, and just above it.
// `long/statement-limits.test.ts` has those that take longer to reach.
import test from 'brittle'
import * as limits from '../../../lib/core/base/limits.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { idOfStatement } from '../../support/core/statements.ts'
import { ScriptedNetwork, upTo } from '../../support/daemon/scripted-network.ts'

const slow = { timeout: 400_000 }

test('drafts, channels and rival trusts are kept up to their limits', slow, async (t) => {
  const network = await ScriptedNetwork.start(t)

  const drafts = upTo(limits.pendingPerKeyMax + 1).map((seq) =>
    network.release(seq, { channel: 'c1' }, [1])
  )
  const ids = drafts.map((draft) => toZ32(idOfStatement(draft)))
  const pending = async (): Promise<string[]> =>
    (await network.held()).pending.map(({ id }) => id).toSorted()
  await network.importStatements(drafts.slice(0, -1))
  t.alike(await pending(), ids.slice(0, -1).toSorted())
  await network.importStatements(drafts.slice(-1))
  t.alike(await pending(), ids.slice(1).toSorted(), 'the oldest draft is dropped')

  const channels = upTo(limits.channelsMax + 1).map((n) =>
    network.release(99, { channel: `c${n}` })
  )
  t.is(await network.importStatements(channels.slice(0, -1)), limits.channelsMax)
  t.is(await network.importStatements(channels.slice(-1)), 'OVER_LIMIT', 'one more channel')

  const rivals = upTo(limits.trustForksMax + 1).map((epoch) => network.trust({ version: 2, epoch }))
  t.is(await network.importStatements(rivals.slice(0, -1)), limits.trustForksMax)
  t.is(await network.importStatements(rivals.slice(-1)), 'OVER_LIMIT', 'one more rival')

  const { digest, fork } = await network.held()
  t.is(fork.length, limits.trustForksMax)
  await network.node.stop()
  await network.node.start()
  t.is((await network.held()).digest, digest, 'it starts again with all of them')
})

// A newer release that waits behind a rollout is named, whether or not this node is through it.
import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../lib/base/units.ts'
import { readPolicyFile } from '../../lib/rollout/plan/file.ts'
import { toName } from '../../lib/trust/names.ts'
import { foundNetwork, idOfStatement, makeRelease, signRelease } from '../tools/people.ts'
import { Box } from './box.ts'

const network = foundNetwork({ membership: 'open' })
const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 1 })
const [first, second, third, fourth] = [1, 2, 3, 4].map((seq) =>
  signRelease(network.id, makeRelease(network.id, { seq, label: `${seq}.0.0`, policy }))
) as [never, never, never, never]

test('S69 status and why name the release that waits behind a rollout', async (t) => {
  const it = await Box.open(network)
  t.teardown(() => it.close())
  await it.take(network.first, first)
  await it.node.attach()
  await it.run(20 * MINUTE)
  await it.take(second)
  await it.run(SECOND)
  t.is((await it.node.status()).queued, null)
  t.absent('queued' in (await it.node.why(null)))

  await it.take(third, fourth)
  await it.run(SECOND)
  const { queued } = await it.node.status()
  const release = toName(idOfStatement(fourth))
  t.alike([queued?.release, queued?.label], [release, '4.0.0'], 'the third is passed over')
  t.ok(/^waits behind 2\.0\.0, for .+ at least$/.test(queued?.text ?? ''), queued?.text)
  const why = await it.node.why(null)
  t.alike([why.label, why.queued], ['2.0.0', queued], 'beside what the live one waits for')
  t.absent('queued' in (await it.node.why(release)), 'it says so itself')

  await it.run(20 * MINUTE)
  t.is(it.node.runs(), toName(idOfStatement(second)))
  t.is((await it.node.why(null)).first, 'queue')
  t.is((await it.node.status()).queued?.release, release, 'also while the live one runs here')
  await it.run(4 * HOUR)
  t.is(it.node.runs(), release)
  t.is((await it.node.status()).queued, null)
})

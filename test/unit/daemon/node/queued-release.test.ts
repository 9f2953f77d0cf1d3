// Reporting of a release that is queued behind a rollout, before and after this node upgrades.
import test from 'brittle'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import {
  foundNetwork,
  idOfStatement,
  makeControl,
  makeRelease,
  signControl,
  signRelease
} from '../../../support/core/statements.ts'
import { openNode } from '../../../support/daemon/node-harness.ts'

const network = foundNetwork({ membership: 'open' })
const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 1 })
const [first, second, third, fourth] = [1, 2, 3, 4].map((seq) =>
  signRelease(network.id, makeRelease(network.id, { seq, label: `${seq}.0.0`, policy }))
) as [Statement, Statement, Statement, Statement]

test('a queued release promises no least wait behind a rollout that was widened', async (t) => {
  const harness = await openNode(t, network)
  await harness.deliver(network.first, first)
  await harness.node.attach()
  await harness.run(20 * MINUTE)
  await harness.deliver(second)
  await harness.run(SECOND)
  const widen = makeControl(network.id, idOfStatement(second), { action: 'widen', stage: 1 })
  await harness.deliver(third, signControl(network.id, widen))
  await harness.run(SECOND)
  const text = (await harness.node.status()).queued?.text ?? ''
  t.ok(/^queued behind 2\.0\.0(;|$)/.test(text), text)
})

test('S69 status and why show the release queued behind a rollout', async (t) => {
  const harness = await openNode(t, network)
  await harness.deliver(network.first, first)
  await harness.node.attach()
  await harness.run(20 * MINUTE)
  await harness.deliver(second)
  await harness.run(SECOND)
  t.is((await harness.node.status()).queued, null)
  t.absent('queued' in (await harness.node.why(null)))

  await harness.deliver(third, fourth)
  await harness.run(SECOND)
  const { queued } = await harness.node.status()
  const release = toZ32(idOfStatement(fourth))
  t.alike([queued?.release, queued?.label], [release, '4.0.0'], 'the third is skipped')
  t.ok(/^queued behind 2\.0\.0 for at least .+$/.test(queued?.text ?? ''), queued?.text)
  const why = await harness.node.why(null)
  t.alike([why.label, why.queued], ['2.0.0', queued], 'shown with the active rollout')
  t.absent('queued' in (await harness.node.why(release)), 'not repeated in its own view')

  await harness.run(20 * MINUTE)
  t.is(harness.node.runs(), toZ32(idOfStatement(second)))
  t.is((await harness.node.why(null)).first, 'queue')
  t.is((await harness.node.status()).queued?.release, release, 'still shown after upgrading')
  await harness.run(4 * HOUR)
  t.is(harness.node.runs(), release)
  t.is((await harness.node.status()).queued, null)
})

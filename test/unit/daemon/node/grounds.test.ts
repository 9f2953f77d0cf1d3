/** The journal, `history` and `why` name the ground of each switch. */
import test from 'brittle'
import { concat } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { encodeJournalLine } from '../../../../lib/core/records/journal.ts'
import { parseHistory } from '../../../../lib/cli/node/views/history.ts'
import { formatWhy } from '../../../../lib/cli/node/views/why.ts'
import { openNode, type NodeHarness } from '../../../support/daemon/node-harness.ts'
import { nameOf, network, releaseOf, upgradedNode } from '../../../support/daemon/upgraded-node.ts'

function history({ deployer }: NodeHarness) {
  const lines = deployer.lines.map((line, seq) => encodeJournalLine(line, seq + 1, 0))
  return parseHistory(concat(lines), []).rows.filter(({ ground }) => ground !== undefined)
}

const groundOf = async ({ node }: NodeHarness, seq: number) =>
  (await node.why(nameOf(seq))).ground?.name

test('each switch is recorded once with its ground, which outlasts a restart', async (t) => {
  const before = await upgradedNode(t, 2)
  await before.close()
  before.deployer.recover(true)
  const harness = await openNode(t, network, { before })
  await harness.node.attach()
  await harness.run(MINUTE)
  const [, line] = formatWhy(await harness.node.why(null), { long: false })
  t.is(line, "ground: the rollout reached this node's turn")
  t.is(await groundOf(harness, 1), undefined, 'it does not run')

  await harness.node.rollback({})
  await harness.run(MINUTE)
  t.is(await groundOf(harness, 1), 'rollback')
  await harness.deliver(releaseOf(3))
  await harness.node.apply(nameOf(3), { now: true, skipWindow: false })
  await harness.run(HOUR)
  t.is(await groundOf(harness, 3), 'command')
  const rows = history(harness)
  t.alike(
    rows.map(({ ground }) => ground),
    ['first-install', 'turn', 'rollback', 'command']
  )
  t.is(rows[0]?.text, 'upgrade started (ground: this node had no app)')
})

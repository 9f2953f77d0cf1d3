import test from 'brittle'
import { encodePush } from '../../../lib/core/records/frames/evidence.ts'
import { FRAME } from '../../../lib/core/records/frames/frame-numbers.ts'
import { actNetwork, actNode, brakeBy, liveBrakes } from '../../support/net/signer-evidence.ts'
import { dialAsRogue, greeted, rejects } from '../../support/net/rogue-peer.ts'
import { person } from '../../support/core/statements.ts'
import { floods } from './flood.ts'
import { waitFor } from '../../support/wait.ts'

/** The time this takes is measured by `npm run suite -- siege`, where nothing else runs. */
for (const flood of floods) {
  test(`S114 five thousand ${flood.name}: none is kept, no signature is checked`, (t) => {
    const { offered, looked, held, taken, verified } = flood.play(5_000)
    t.alike([offered, taken, verified], [5_000, 0, 0])
    t.ok(looked > 100 && looked < 500, `${looked} were examined, the rest were rate-limited`)
    t.is(held > 0, flood.isFull, `${held} places were already occupied`)
  })
}

test('S114 a flood of unsigned brakes is cut after three and not forwarded', async (t) => {
  const network = actNetwork()
  const { first, release } = network.statements
  const node = await actNode(t, network, { knows: [first, release] })
  const address = node.gossip.address()!
  const behind = await actNode(t, network, { knows: [first, release], peers: [address] })
  await waitFor('a neighbour', () => behind.gossip.peers().some(({ ready }) => ready))
  const rogue = await dialAsRogue(t, network, { address })
  await greeted(rogue)
  const unsigned = brakeBy(network, person(1)).slice()
  unsigned.fill(0, unsigned.length - 64)
  const frame = encodePush(Array.from({ length: 50 }, () => unsigned))
  for (let sent = 0; sent < 100_000 && !rogue.gone; sent += 50)
    rogue.channel.send(FRAME.push, frame)
  await waitFor('sent away', () => rogue.gone)
  t.is(rejects(node.events), 3)
  t.is(behind.pool.offers, 0, 'nothing was delivered')
  node.gossip.publish(brakeBy(network, person(2)))
  await waitFor('an honest brake passes', () => liveBrakes(behind, network) === 1)
  t.ok(node.pool.verified.count <= 8, `${node.pool.verified.count} signatures were checked`)
  t.is(liveBrakes(node, network), 1)
})

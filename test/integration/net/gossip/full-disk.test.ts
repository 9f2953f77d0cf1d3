import test from 'brittle'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import { SECOND } from '../../../../lib/core/base/units.ts'
import { fastForwardTimers } from '../../../support/clocks.ts'
import { MemoryDisk } from '../../../support/core/memory-disk.ts'
import { makeNetwork, makeNode, sameTrustState } from '../../../support/net/test-network.ts'
import { waitFor } from '../../../support/wait.ts'

class FillingDisk extends MemoryDisk {
  isFull = false

  override async writeDurable(path: string, bytes: Uint8Array): Promise<void> {
    if (this.isFull) throw new OtaError('NO_SPACE', 'the disk is full')
    await super.writeDurable(path, bytes)
  }
}

test('a statement that could not be stored is reported, and requested again', async (t) => {
  const network = makeNetwork()
  const [knows, disk] = [[network.first], new FillingDisk()]
  const source = await makeNode(t, network, { knows })
  const timers = fastForwardTimers(30 * SECOND)
  const node = await makeNode(t, network, {
    knows,
    disk,
    timers,
    peers: [source.gossip.address()!]
  })
  disk.isFull = true
  await source.authority.intake(network.second, 'test')
  await waitFor('the failed write', () => node.authority.writeError === 'NO_SPACE')
  disk.isFull = false
  await waitFor('the statement', () => sameTrustState(node, source))
  t.is(node.authority.writeError, null)
})

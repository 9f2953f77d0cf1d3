// Finding nodes without a DHT, on a network of two namespaces.
import test from 'brittle'
import { canBuildNetworks, Host } from './namespaces.ts'
import { waitFor } from '../../support/wait.ts'

test(
  'a new node finds the fleet while the only peer that it knows is offline',
  { skip: !canBuildNetworks, timeout: 180_000 },
  async (t) => {
    const first = await Host.create(t)
    const second = await first.attach('192.0.2')
    const settings = { exchangesAddresses: true, searchesLan: 'known' }
    const server = await first.startPeer({ ...settings, hasTrust: true })
    const laptop = `192.0.2.9:49900#${'ab'.repeat(32)}`
    const added = await second.startPeer({ ...settings, peers: [laptop] })
    await waitFor('the trust', () => added.trustVersion === 2)
    t.alike(added.peers, [server.key])
  }
)

import test from 'brittle'
import { withoutBridges } from '../../../../lib/net/gossip/discovery/local-addresses.ts'
import {
  dialFailureOf,
  explainNoPeers,
  type ConnectionFacts
} from '../../../../lib/net/gossip/discovery/no-peers.ts'

const online = { isIpv6Only: false, reachesDht: true, isSymmetric: false, failures: [] }
const explain = (facts: Partial<ConnectionFacts>) => explainNoPeers({ ...online, ...facts })

test('the cause follows from what the attempts have shown', (t) => {
  const failures = ['PEER_NOT_FOUND', 'HOLEPUNCH_DOUBLE_RANDOMIZED_NATS', 'HOLEPUNCH_ABORTED']
  t.is(
    explain({ failures: failures.map(dialFailureOf) })?.text,
    'found 2 peers and reached none: both sides are behind symmetric NAT'
  )
  t.ok(explain({ failures: ['blocked'], isSymmetric: true })?.text.includes('this machine is'))
  t.is(explain({ failures: ['blocked'] })?.cause, 'blocked')
  t.is(explain({ reachesDht: false })?.cause, 'udp')
  t.is(explain({ reachesDht: false, isIpv6Only: true })?.cause, 'ipv6')
  t.is(explain({ reachesDht: undefined, failures: ['silent'] })?.cause, 'silent')
  t.is(explain({ reachesDht: null, failures: ['silent'] }), null)
  t.is(explain({ reachesDht: undefined }), null)
})

test('a machine that reaches the DHT is never told to allow UDP', (t) => {
  for (const failures of [[], ['silent'], ['blocked'], ['symmetric']] as const) {
    for (const isSymmetric of [false, true]) {
      const { text, remedy } = explain({ failures, isSymmetric })!
      t.absent(`${text} ${remedy}`.includes('UDP'), text)
    }
  }
})

test('every cause names a TCP peer as a remedy, since the other side may lack UDP', (t) => {
  for (const reachesDht of [true, false, undefined]) {
    for (const failures of [[], ['silent'], ['blocked'], ['symmetric']] as const) {
      const why = explain({ failures, reachesDht })
      if (why !== null) t.ok(why.remedy.includes('tcp://'), why.text)
    }
  }
})

const offered = (...hosts: string[]) =>
  withoutBridges(hosts.map((host) => ({ host }))).map(({ host }) => host)

test('neighbours are not offered the address of a container bridge', (t) => {
  const bridges = ['172.17.0.1', '172.18.0.1', '10.88.0.1', '192.168.122.1']
  t.alike(offered(...bridges, '10.0.1.12', '11.0.0.1'), ['10.0.1.12', '11.0.0.1'])
  t.alike(offered('192.168.1.1'), ['192.168.1.1'], 'unless there is no other')
})

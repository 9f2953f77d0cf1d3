import { readFileSync, rmSync } from 'node:fs'
import test from 'brittle'
import { readConfig } from '../../../../lib/host/config/read-config.ts'
import { withInviteSettings } from '../../../../lib/daemon/identity/invite-settings.ts'
import { addressesInInvite } from '../../../../lib/net/replica/invite-addresses.ts'
import { proxySettings } from '../../../../lib/cli/node/setup/prepare-home.ts'
import { orNull } from '../../../../lib/core/base/errors.ts'
import { parseAnyPeer } from '../../../../lib/net/gossip/discovery/peer-address.ts'
import { InProcessSigners, useFastKeyDerivation } from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

test('a node takes its addresses from the invite, and keeps them without it', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  const init = [
    'init',
    '--name',
    'demo',
    '--solo',
    '--bootstrap',
    'none',
    '--advertise',
    'seed.test'
  ]
  t.is((await signers.run('a', ...init)).exit, 2, 'an address needs a port')
  await signers.must('a', ...init, '--port', '4000')
  const { invite } = await signers.must('a', 'invite', '-o', 'file:invite')
  const swarmOf = async (swarm = {}) => {
    const inputs = { file: signers.file('none.toml'), named: false, env: {} }
    const loaded = await readConfig({ ...inputs, flags: { invite: String(invite), swarm } })
    return (await withInviteSettings(signers.file('node'), loaded, { save: true })).swarm
  }
  const first = await swarmOf()
  t.ok(/^seed\.test:4000#\w{52}$/.test(first.peers.join()))
  t.alike([first.bootstrap, first.host], ['none', null])
  t.alike((await swarmOf({ bootstrap: ['dht.test:1'] })).bootstrap, ['dht.test:1'])
  t.alike(addressesInInvite(readFileSync(String(invite), 'utf8')), {
    peers: first.peers,
    bootstrap: []
  })
  rmSync(String(invite))
  t.alike(await swarmOf(), first)
  await signers.must('a', 'invite', '-o', 'file:plain', '--no-addresses')
  t.is(addressesInInvite(readFileSync(signers.file('plain'), 'utf8')), null)

  const peers = Array.from({ length: 20 }, (_, i) => first.peers.join().replace('seed', `p${i}`))
  const full = await signers.run('a', 'invite', '-o', 'file:full', '--peers', peers.join(), '-y')
  const kept = addressesInInvite(readFileSync(signers.file('full'), 'utf8'))?.peers ?? []
  t.ok(kept.length >= 6)
  t.alike(kept, [...first.peers, ...peers].slice(0, kept.length))
  t.ok(full.stderr.includes(`no room for ${peers.slice(kept.length - 1).join(', ')}`), full.stderr)
})

const key = 'ab'.repeat(32)

test('an invite carries TCP peers where older daemons do not read them', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.must('a', 'init', '--name', 'demo', '--solo', '--bootstrap', 'none')
  const peers = [`seed.test:1#${key}`, `tcp://[2001:db8::1]:443#${key}`, `tcp://hub.test:1#${key}`]
  const { stderr } = await signers.run(
    'a',
    'invite',
    '-o',
    'file:invite',
    '--peers',
    peers.join(),
    '-y'
  )
  t.ok(stderr.includes('its nodes connect to'), stderr)
  const [home, invite] = [signers.file('node'), signers.file('invite')]
  const loaded = await readConfig({
    file: signers.file('none.toml'),
    named: false,
    env: {},
    flags: { invite }
  })
  t.alike((await withInviteSettings(home, loaded, { save: true })).swarm.peers, peers)
  rmSync(invite)
  t.alike((await withInviteSettings(home, loaded, { save: true })).swarm.peers, peers)
  const stored: unknown = JSON.parse(readFileSync(`${home}/daemon/invite-addresses.json`, 'utf8'))
  t.alike(stored, { peers: peers.slice(0, 1), tcpPeers: peers.slice(1), bootstrap: [] })
})

test('the configuration accepts exactly the peer addresses that a node can parse', async (t) => {
  const file = `${await t.tmp()}/none.toml`
  const valid = [
    'a.test:1',
    'tcp://a.test:65535',
    'tcp://192.0.2.1:443',
    'tcp://[::1]:1',
    'tcp://[::ffff:192.0.2.1]:1'
  ]
  const invalid = [
    '[::1]:1',
    'tcp://::1:1',
    'tcp://[1::2::3]:1',
    'tcp://[a.test]:1',
    'tcp://a.test',
    'tcp://a.test:0',
    'tcp://a.test:65536',
    'tcp://a.test:1/',
    'tcp://:1',
    'udp://a.test:1',
    'tcp://me@a.test:1'
  ]
  const cases = [...valid, ...invalid].map((address) => `${address}#${key}`)
  for (const [index, peer] of [...cases, 'tcp://a.test:1', 'tcp://a.test:1#abc'].entries()) {
    const flags = { swarm: { peers: [peer] } }
    const config = await orNull(() => readConfig({ file, named: false, env: {}, flags }))
    const results = [config !== null, orNull(() => parseAnyPeer(peer)) !== null]
    t.alike(results, [index < valid.length, index < valid.length], peer)
  }
})

test('setup saves the proxy of its shell only if a TCP peer needs it', (t) => {
  const env = { https_proxy: 'proxy.test:3128', NO_PROXY: '.lan.test' }
  const saved = { proxy: 'http://proxy.test:3128/', noProxy: '.lan.test' }
  t.alike(proxySettings([`tcp://hub.test:443#${key}`], env), saved)
  t.alike(proxySettings([`tcp://hub.lan.test:443#${key}`, `hub.test:1#${key}`], env), {})
  t.alike(proxySettings([`tcp://hub.test:443#${key}`], {}), {})
})

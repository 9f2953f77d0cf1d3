import { readFileSync, rmSync } from 'node:fs'
import test from 'brittle'
import { readConfig } from '../../../lib/host/config/read-config.ts'
import { withInviteSettings } from '../../../lib/daemon/invite-settings.ts'
import { addressesInInvite } from '../../../lib/net/replica/invite-addresses.ts'
import { InProcessSigners, useFastKeyDerivation } from '../../support/cli/in-process-cli.ts'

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

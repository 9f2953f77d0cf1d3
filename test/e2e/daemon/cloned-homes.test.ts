// Cloned machines, golden images and enrolment, as described in docs/operating.md and docs/servers.md.
import test from 'brittle'
import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { DAY } from '../../../lib/core/base/units.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { readInvite } from '../../../lib/core/trust/z32-file.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { Site, type SiteNode } from '../../support/daemon/damage/site.ts'
import { reservePort } from '../../support/ports.ts'

const options = { timeout: 300_000 }

/** Starts a node that others can dial, and returns their swarm settings. */
async function listen(node: SiteNode): Promise<object> {
  await node.start({ port: await reservePort() })
  return { peers: [String(node.logged('ready')?.['address'])] }
}

async function hasClash(node: SiteNode): Promise<boolean> {
  return (await node.status())?.alarms.includes('SLOT_CLASH') === true
}

function hasKey({ home }: SiteNode): boolean {
  return existsSync(join(home, 'daemon/keys/node'))
}

test('a clone is detected, and reset-identity separates it', options, async (t) => {
  const site = await Site.create(t)
  const { node: original } = await site.install()
  await original.stop()
  const clone = site.node(original)
  const swarm = await listen(original)
  await clone.start(swarm)
  for (const node of [original, clone]) await node.until('SLOT_CLASH', () => hasClash(node))

  const refusal = async (...flags: string[]) =>
    (await clone.command('reset-identity', ...flags)).stdout
  t.ok((await refusal('--slot', '2')).includes('LOCKED'), 'not while it runs')
  await clone.stop()
  t.ok((await refusal()).includes('needs a new one'))
  t.ok((await refusal('--slot', '1')).includes('belongs to the old key'))
  t.is(clone.read('daemon/keys/node'), original.read('daemon/keys/node'), 'nothing changed')

  await clone.must('reset-identity', '--slot', '2')
  await clone.start(swarm)
  await clone.serves('1.0.0 has data')
  await clone.until('a peer', async () => (await clone.status())?.peers === 1)
  t.not(clone.read('daemon/keys/node'), original.read('daemon/keys/node'))
  const { slot } = (await clone.status())!
  t.alike([slot?.slot, slot?.state], [2, 'held'])
  t.absent(await hasClash(clone))

  const key = clone.read('daemon/keys/node')
  await clone.stop()
  await clone.must('reset-identity', '--keep-key', '--slot', '3')
  await clone.start()
  t.alike([clone.read('daemon/keys/node'), (await clone.status())?.slot?.slot], [key, 3])
})

test('each copy of a golden image enrols at its first start', options, async (t) => {
  const site = await Site.create(t)
  for (const version of ['1.0.0', '2.0.0']) await site.release(version)
  const bundle = await site.release('3.0.0')
  const { signers } = site.publisher
  await signers.must('a', 'abort', '3.0.0', '--reason', 'faulty', '-o', 'file:abort.req')
  await signers.must(
    'a',
    'commit',
    'file:abort.req',
    ...(await signers.sign('abort', 'a')),
    '--alone'
  )
  rmSync(bundle)
  await signers.must('a', 'export', '-o', bundle)
  const image = site.node()
  await image.must('join', site.invite)
  await image.must('import', bundle)
  t.absent(hasKey(image), 'joining and importing create no identity')

  const first = site.node(image)
  await first.start()
  await first.serves('2.0.0 has ')
  await first.stop()
  const keys = new Set([first.read('daemon/keys/node')])
  await first.must('reset-identity', '--image')
  t.absent(hasKey(first), 'a node that has run becomes an image again')

  for (const node of [site.node(image), site.node(first), site.node(first)]) {
    await node.start()
    await node.serves('2.0.0 has ')
    t.is((await node.status())?.slot?.state, 'held')
    keys.add(node.read('daemon/keys/node'))
    await node.stop()
  }
  t.is(keys.size, 4)
})

test('two machines that drew one slot both count once one has moved', options, async (t) => {
  const site = await Site.create(t)
  const image = site.node()
  await image.must('join', site.invite)
  await image.must('import', await site.release('1.0.0'))
  const nodes = [site.node(image), site.node(image)] as const
  // A slot that is not in the configuration counts as drawn.
  for (const node of nodes) await node.must('reset-identity', '--slot', '7')
  await nodes[1].start(await listen(nodes[0]))
  const slots = () => Promise.all(nodes.map(async (node) => (await node.status())?.slot))
  await nodes[0].until('two slots that count', async () => {
    const [first, second] = await slots()
    return first?.state === 'held' && second?.state === 'held' && first.slot !== second.slot
  })
  for (const node of nodes) await node.serves('1.0.0 has ')
  t.ok(nodes.some((node) => node.logged('membership-renewed')))

  t.ok((await nodes[0].command('doctor')).stdout.includes('an invite file is still in'))

  const started = nodes[0].events.filter(({ event }) => event === 'slot-started').length
  const other = site.publisher.signers.file('other.invite')
  await site.publisher.signers.must('a', 'invite', '-o', other)
  await nodes[0].must('reset-identity', '--keep-key', '--invite', other)
  const { invite } = (await readInvite(realDisk(), other)).invite
  await nodes[0].until('the new invite', async () => (await slots())[0]?.invite === toZ32(invite))
  const starts = nodes[0].events.filter(({ event }) => event === 'slot-started').length
  t.is(starts, started, 'a running node replaces its invite without restarting its app')
})

test(
  'a machine that drew a revoked slot moves, but a revoked machine does not',
  options,
  async (t) => {
    const site = await Site.create(t)
    const [revoked, late] = [site.node(), site.node()]
    for (const [slot, node] of [revoked, late].entries()) {
      await node.must('join', site.invite)
      await node.must('reset-identity', '--slot', String(slot))
    }
    const { signers } = site.publisher
    await signers.must('a', 'revoke', `${site.invite}:0`, '--alone')
    const { now } = Date
    t.teardown(() => void (Date.now = now))
    Date.now = () => now() - DAY
    await signers.must('a', 'revoke', `${site.invite}:1`, '--alone')
    Date.now = now
    const bundle = await site.release('1.0.0')
    for (const node of [revoked, late]) await node.must('import', bundle)
    const keys = late.read('daemon/keys/slot-keys').trim()
    await late.start(await listen(revoked))
    await late.until('another slot', async () => (await late.status())?.slot?.state === 'held')
    for (const name of ['slot-keys', 'backup'])
      t.absent(late.read(`daemon/keys/${name}`).includes(keys), `${name} lacks the old keys`)
    t.absent(revoked.logged('membership-renewed'))
  }
)

test('a certificate dated by a clock that was ahead is renewed', options, async (t) => {
  const site = await Site.create(t)
  const { node: peer, bundle } = await site.install()
  await peer.stop()
  const swarm = await listen(peer)
  const node = site.node()
  await node.must('join', site.invite, '--slot', '2')
  await node.must('import', bundle)
  const { now } = Date
  t.teardown(() => void (Date.now = now))
  Date.now = () => now() + 30 * DAY
  await node.start(swarm)
  await node.serves('1.0.0 has ')
  const postdated = node.read('daemon/keys/membership')
  Date.now = now
  await node.until('the renewal', () => node.logged('membership-renewed'))
  await node.until('its slot', async () => (await node.status())?.slot?.state === 'held')
  t.not(node.read('daemon/keys/membership'), postdated)
  t.is(node.logged('membership-renewed')?.['slot'], 2)
})

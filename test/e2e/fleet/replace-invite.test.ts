// One command replaces an invite whose revoked slots have filled the key record.
import test from 'brittle'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fromText } from '../../../lib/core/base/bytes.ts'
import { inviteChannelsOf } from '../../../lib/core/records/authority/key-record.ts'
import { encodeStatement } from '../../../lib/core/records/authority/statement.ts'
import { encodeEntry } from '../../../lib/core/records/authority/signature-entries.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { readMembership } from '../../../lib/daemon/identity/key-backup.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { createPublisher } from '../../../lib/publisher/api/publisher.ts'
import { readInvite } from '../../../lib/publisher/drafts/invite.ts'
import { draftRevoke } from '../../../lib/publisher/drafts/revoke.ts'
import { listKeys, unlockKey } from '../../../lib/publisher/keys/key-store.ts'
import { openContext } from '../../../lib/publisher/open-context.ts'
import { requireAuthority } from '../../../lib/publisher/trust-store.ts'
import { useFastKeyDerivation } from '../../support/cli/in-process-cli.ts'
import { PrivateTeam, secretName, secretText } from '../../support/cli/private-team.ts'
import { SiteNode } from '../../support/daemon/damage/site.ts'
import { reservePort } from '../../support/ports.ts'

useFastKeyDerivation()

/** Revokes every 32nd slot from 100 on, which is more than a key record can leave out. */
async function overflowRecord(team: PrivateTeam, invite: Uint8Array): Promise<void> {
  const { home, passphrase } = team.person('a')
  const publisher = openContext(home, {})
  const authority = await requireAuthority(publisher)
  const key = await unlockKey(
    publisher,
    (await listKeys(publisher))[0]!.label,
    fromText(passphrase)
  )
  for (let part = 0; part < 8; part++) {
    const slots = Array.from({ length: 250 }, (_, index) => 100 + 32 * (250 * part + index))
    const { statement } = draftRevoke(authority.trustState, { invite, slots }, Date.now())
    const signature = await key.sign(statement.canonical)
    const entries = [encodeEntry({ key: key.key, signature, proof: null })]
    await authority.intake(encodeStatement({ ...statement, entries }), 'commit')
  }
}

const untilRuns = (node: SiteNode, label: string): Promise<void> =>
  node.until(`release ${label}`, async () => (await node.status())?.running?.label === label)

test('revoke --move-to moves the servers, and releases go on', { timeout: 400_000 }, async (t) => {
  const team = await PrivateTeam.create(t)
  await team.initSolo()
  const terms = ['--slots', '65535', '--label', 'zone=a', '--env', 'stable']
  await team.must('a', 'invite', ...terms, '-o', 'file:old.invite')
  const old = await readInvite(realDisk(), team.file('old.invite'))
  await team.release('1')
  const network = { host: '127.0.0.1', port: await reservePort(), bootstrap: [] }
  const seeder = await createPublisher({ home: team.person('a').home, network }).seed()
  t.teardown(() => seeder.close())
  const nodes = [0, 1, 2].map((slot) => new SiteNode(team.file(`n${slot}`)))
  for (const [slot, node] of nodes.entries()) {
    t.teardown(() => node.stop())
    await node.must('join', team.file('old.invite'), '--slot', String(slot))
    await node.start({ peers: [seeder.address] })
  }
  for (const node of nodes) await untilRuns(node, '1')
  const slotsOf = async (invite: Uint8Array) => {
    const stored = await Promise.all(nodes.map(({ home }) => readMembership(realDisk(), home)))
    return stored.map((one) =>
      toZ32(one!.invite.invite) === toZ32(invite) ? one!.certificate.slot : null
    )
  }

  await overflowRecord(team, old.invite)
  const { stderr } = await team.run('a', 'revoke', 'file:old.invite:2', '-y')
  const remedy = /overflows.*: ota-publish (revoke \w+) .*--move-to new\.invite/.exec(stderr)?.[1]
  const command = [...remedy!.split(' '), '--move-to', 'file:new.invite', '-y']
  team.writeSite('2')
  const blocked = await team.run('a', 'release', 'file:site', '--alone', '-y', '--json')
  t.is(blocked.lines.at(-1)?.code, 'STALE_KEYS')

  for (const args of [
    ['file:old.invite:1'],
    ['file:old.invite', '--alone'],
    ['file:old.invite', 'file:first.invite']
  ])
    t.is((await team.run('a', 'revoke', ...args, '--move-to', 'file:new.invite', '-y')).exit, 2)
  const preview = await team.run('a', ...command, '--dry-run')
  t.ok(preview.stderr.includes('2 servers to move'), preview.stderr)
  t.alike([existsSync(team.file('new.invite')), await slotsOf(old.invite)], [false, [0, 1, 2]])

  const done = await team.run('a', ...command)
  t.is(done.exit, 0, done.stdout + done.stderr)
  t.absent(/no other invite|releases are refused|overflows/.test(done.stderr))
  const next = await readInvite(realDisk(), team.file('new.invite'))
  t.alike([next.slots, next.labels, inviteChannelsOf(next)], [65_535, old.labels, ['stable']])
  t.alike(await slotsOf(next.invite), [0, 1, null], 'the revoked server stays out')

  const release = await team.release('2', '--nodes', '2')
  for (const node of nodes.slice(0, 2)) {
    await untilRuns(node, '2')
    t.is(readFileSync(join(node.home, 'data', secretName), 'utf8'), secretText('2'))
  }
  await seeder.close()
  t.is(await team.readAs('new.invite', 500, release), secretText('2'), 'a new machine reads it')
  await t.exception(team.readAs('old.invite', 5, release))
})

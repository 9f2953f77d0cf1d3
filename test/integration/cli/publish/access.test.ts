// What rotations, removals and revocations say before they are signed, and whom they leave out.
import test from 'brittle'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { concat, fromText } from '../../../../lib/core/base/bytes.ts'
import { findInviteCopies } from '../../../../lib/daemon/membership/invite-copies.ts'
import { readMembership } from '../../../../lib/daemon/identity/key-backup.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { unlockKey } from '../../../../lib/publisher/keys/key-store.ts'
import { openContext } from '../../../../lib/publisher/open-context.ts'
import { readInvite } from '../../../../lib/core/trust/z32-file.ts'
import { requireAuthority } from '../../../../lib/publisher/trust-store.ts'
import {
  decodeInvite,
  decodeMembership,
  encodeInvite
} from '../../../../lib/core/records/authority/membership.ts'
import type { InviteFile } from '../../../../lib/core/records/signer-exchange.ts'
import { readSlotKeys } from '../../../../lib/net/replica/slot-keys.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { claimSlot } from '../../../../lib/core/trust/invites.ts'
import { verifyMembership } from '../../../../lib/core/trust/membership.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import { toShortZ32 } from '../../../../lib/core/trust/z32.ts'
import { useFastKeyDerivation, loopback } from '../../../support/cli/in-process-cli.ts'
import { runNodeCli } from '../../../support/cli/node-cli.ts'
import { PrivateTeam, secretText } from '../../../support/cli/private-team.ts'
import { codeOf } from '../../../support/error-code.ts'
import { nodePair } from '../../../support/core/statements.ts'

useFastKeyDerivation()
const slow = { timeout: 240_000 }
const rotate = ['trust', 'rotate', '--drop', 'me', '--add', 'file:next.card', '-o', 'file:t2.req']

const homeOf = (team: PrivateTeam) => openContext(team.person('a').home, {})
const inviteOf = (team: PrivateTeam, name: string) => readInvite(realDisk(), team.file(name))

async function stateOf(team: PrivateTeam): Promise<TrustState> {
  return (await requireAuthority(homeOf(team))).trustState
}

function claim(file: InviteFile, slot: number): Uint8Array {
  return claimSlot(file, new SeededRandom(1), { pair: nodePair(slot), slot, nowMs: Date.now() })
}

function isMember(state: TrustState, file: InviteFile, slot: number): boolean {
  return verifyMembership(state, decodeMembership(claim(file, slot)), Date.now()).tag === 'member'
}

/** Returns what a successful command printed to stderr. */
async function said(team: PrivateTeam, ...args: string[]): Promise<string> {
  const { exit, stderr } = await team.run('a', ...args, '-y')
  if (exit !== 0) throw new Error(stderr)
  return stderr
}

test('a rotation keeps invites and revocations, and the old key can add none', slow, async (t) => {
  const team = await PrivateTeam.create(t)
  const init = await said(team, 'init', '--name', 'demo', '--solo', ...loopback)
  t.ok(/back up .*keys and the passphrase/.test(init), init)
  await team.must('a', 'invite', '--slots', '8', '--count', '2', '-o', 'file:web.invite')
  await team.must('a', 'revoke', 'file:web-1.invite:3', 'file:web-2.invite', '--alone')
  await team.must('a', 'keys', 'new', '--label', 'next', '-o', 'file:next.card')
  const warnings = await said(team, ...rotate, '--alone')
  t.absent(warnings.includes('revocations end'))
  await team.must('a', 'trust', 'propose', '-o', 'file:t3.req', '--alone')

  const state = await stateOf(team)
  const [kept, ended] = [await inviteOf(team, 'web-1.invite'), await inviteOf(team, 'web-2.invite')]
  const old = await unlockKey(homeOf(team), 'me', fromText(team.person('a').passphrase))
  const canonical = encodeInvite({ ...kept.invite, invite: nodePair(7).key })
  const invite = decodeInvite(concat([canonical, await old.sign(canonical)]))
  const backdated = { ...kept, invite, seed: nodePair(7).secret.slice(0, 32) }
  t.is(state.trust?.body.version, 3)
  t.ok(isMember(state, kept, 2))
  t.absent(isMember(state, kept, 3), 'a revoked slot')
  t.absent(isMember(state, ended, 0), 'a revoked invite')
  t.absent(isMember(state, backdated, 0), 'a backdated invite of the old key')
})

test('without the old key, an invite file restores invite and releases', slow, async (t) => {
  const team = await PrivateTeam.create(t)
  await team.initSolo()
  const first = await team.release('1')
  await team.must('a', 'revoke', 'file:first.invite:0', '--alone')
  await team.must('a', 'keys', 'new', '--label', 'next', '-o', 'file:next.card')
  await team.must('a', ...rotate)
  const review = await said(team, 'sign', 'file:t2.req', '--key', 'me', '--dry-run')
  t.ok(/removed key "me" can read later releases until you replace invite/.test(review), review)
  t.ok(/stay readable only if the next "ota-publish rekey/.test(review))
  const answers = ['file:1.sig', 'file:2.sig', 'file:3.sig']
  await team.must('a', 'sign', 'file:t2.req', '--key', 'me', '-o', 'file:1.sig')
  await team.must('a', 'sign', 'file:t2.req', '--key', 'next', '-o', 'file:2.sig')
  await team.must('a', 'sign', first, '--key', 'next', '-o', 'file:3.sig')
  await team.must('a', 'commit', 'file:t2.req', ...answers, '--alone')
  rmSync(join(team.person('a').home, 'keys', 'me.key'))

  t.ok(/invite \w+ cannot read releases/.test(await said(team, 'rekey', '--alone')))
  const restored = await said(team, 'rekey', 'file:first.invite', '--alone')
  t.ok(/removed key "me" can read new releases/.test(restored), restored)
  t.is(await team.readAs('first.invite', 1, first), secretText('1'))
  t.is(await codeOf(team.readAs('first.invite', 0, await team.release('2'))), 'NO_KEY')

  await team.must('a', 'invite', '--slots', '8', '-o', 'file:new.invite', '--alone')
  const exposed = toShortZ32((await inviteOf(team, 'first.invite')).invite.invite)
  t.ok((await said(team, 'trust', 'show')).includes(`replace invite ${exposed}:`))
  const status = await team.run('a', 'status', '--timeout', '1s')
  t.ok(status.stderr.includes(`replace invite ${exposed}:`), status.stderr)
  await team.must('a', 'revoke', exposed, '--alone')
  t.absent((await said(team, 'rekey', '--alone')).includes('warning'))
  t.is(await team.readAs('new.invite', 0, first), secretText('1'))
})

test(
  'a single-machine invite ends with its slot, and a batch is all or nothing',
  slow,
  async (t) => {
    const team = await PrivateTeam.create(t)
    await team.initSolo()
    const batch = ['invite', '--count', '3', '-o', 'file:web.invite']
    writeFileSync(team.file('web-3.invite'), 'mine')
    t.is((await team.run('a', ...batch)).exit, 2)
    t.is((await team.must('a', 'rekey', '--alone'))['invites'], 1)
    rmSync(team.file('web-3.invite'))
    const paths = [1, 2, 3].map((number) => team.file(`web-${number}.invite`))
    t.alike((await team.must('a', ...batch))['invites'], paths)
    await team.must('a', 'revoke', 'file:web-2.invite:0', '--alone')
    t.is((await team.must('a', 'rekey', '--alone'))['invites'], 3)
    const release = await team.release('1')
    t.is(await team.readAs('web-3.invite', 0, release), secretText('1'))
    t.is(await codeOf(team.readAs('web-2.invite', 0, release)), 'NO_KEY')
  }
)

test('a node finds an invite in its configuration and in user data', slow, async (t) => {
  const team = await PrivateTeam.create(t)
  await team.initSolo()
  await team.must('a', 'invite', '-o', 'file:single.invite')
  const userData = '/var/lib/cloud/instance/user-data.txt'
  const local = (path: string): string => (path === userData ? team.file('user-data') : path)
  const real = realDisk()
  const disk = {
    read: (path: string) => real.read(local(path)),
    stat: (path: string) => real.stat(local(path))
  }
  const copies = async (own: string, configured: string): Promise<readonly string[]> => {
    const text = readFileSync(team.file(own), 'utf8').trim()
    writeFileSync(local(userData), `write_files:\n  - { path: /run/i, content: ${text} }\n`)
    const identity = { membership: claim(await inviteOf(team, own), 0) }
    const authority = { trustState: await stateOf(team) }
    return await findInviteCopies({
      disk,
      home: team.folder,
      config: { invite: configured },
      identity,
      authority
    })
  }
  t.alike(await copies('first.invite', 'first.invite'), [team.file('first.invite'), userData])
  t.alike(await copies('single.invite', 'single.invite'), [], 'its own single slot')
  t.alike(await copies('single.invite', 'first.invite'), [team.file('first.invite')])
  mkdirSync(team.file('folder'))
  for (const path of ['deleted.invite', 'folder', '/dev/stdin'])
    t.alike(await copies('single.invite', path), [], path)
  await team.must('a', 'revoke', 'file:first.invite', '--alone')
  t.alike(await copies('first.invite', 'first.invite'), [], 'a revoked invite')
})

test('a node that replaces its invite keeps its slot number', slow, async (t) => {
  const team = await PrivateTeam.create(t)
  await team.initSolo()
  const home = team.file('node')
  await runNodeCli(['join', team.file('first.invite'), '--slot', '5', '--home', home])
  await runNodeCli(['reset-identity', '--slot', '5', '--home', home])
  const slots: (number | undefined)[] = []
  for (const [size, ...flags] of [['64'], ['9', '--keep-key'], ['2'], ['1']]) {
    const path = team.file(`${size}.invite`)
    await team.must('a', 'invite', '--slots', String(size), '-o', path)
    const { exit } = await runNodeCli([
      'reset-identity',
      '--invite',
      path,
      ...flags,
      '--home',
      home
    ])
    slots.push(exit === 0 ? (await readMembership(realDisk(), home))?.certificate.slot : undefined)
  }
  t.alike(slots, [5, 5, undefined, 0])
})

test('no error repeats an invite that is given in place of its file', slow, async (t) => {
  const team = await PrivateTeam.create(t)
  await team.initSolo()
  const text = readFileSync(team.file('first.invite'), 'utf8').trim()
  const home = ['--home', team.file('node'), '--verbose']
  for (const given of [text, text.replaceAll(/.{76}/g, '$&\n')]) {
    const results = [
      ...[
        ['join'],
        ['setup', '--dry-run'],
        ['verify'],
        ['import'],
        ['reset-identity', '--invite'],
        []
      ].map((command) => () => runNodeCli([...command, given, ...home])),
      ...[
        ['revoke', '--alone'],
        ['rekey', '--alone'],
        ['join'],
        ['review'],
        ['nodes', '--invite']
      ].map((command) => () => team.run('a', ...command, given, '--json', '--verbose'))
    ]
    for (const run of results) {
      const { exit, stdout, stderr } = await run()
      const output = stdout + stderr
      const shown = text
        .match(/.{20}/g)!
        .slice(8)
        .filter((part) => output.includes(part))
      t.alike([exit === 0, shown], [false, []], stderr.slice(0, 160))
    }
  }
})

test('a publisher moves to a newer invite, and never back', slow, async (t) => {
  const team = await PrivateTeam.create(t)
  await team.initSolo()
  await team.must('a', 'invite', '-o', 'file:new.invite')
  const used: string[] = []
  for (const name of ['first.invite', 'new.invite', 'first.invite']) {
    await team.run('a', 'nodes', '--invite', `file:${name}`, '--timeout', '1s')
    const keys = await readSlotKeys(realDisk(), join(team.person('a').home, 'member'))
    used.push(toShortZ32(keys!.invite))
  }
  const newer = toShortZ32((await inviteOf(team, 'new.invite')).invite.invite)
  t.alike(
    used.map((invite) => invite === newer),
    [false, true, true]
  )
})

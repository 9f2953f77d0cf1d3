// Tests how `join`, `run --invite` and `setup` configure a home.
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { concat } from '../../../../lib/core/base/bytes.ts'
import { readConfig } from '../../../../lib/host/config/read-config.ts'
import { saveFlags } from '../../../../lib/cli/node/saved-flags.ts'
import { withoutReplacedInvite } from '../../../../lib/daemon/identity/invite-settings.ts'
import { toLine } from '../../../../lib/core/trust/z32-file.ts'
import {
  decodeInvite,
  encodeInvite,
  type InviteFields
} from '../../../../lib/core/records/authority/membership.ts'
import { encodeInviteFile } from '../../../../lib/core/records/signer-exchange.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { formatJoin } from '../../../../lib/core/trust/join-string.ts'
import { sign } from '../../../../lib/core/trust/keys.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { runNodeCli } from '../../../support/cli/node-cli.ts'
import {
  foundNetwork,
  keyOf,
  nodePair,
  person,
  wire,
  type TestNetwork
} from '../../../support/core/statements.ts'

const network = foundNetwork()
const other = foundNetwork({ name: 'other' })
const joinOf = ({ id }: TestNetwork): string => formatJoin(id, { version: 1, id })

/** An invite file on disk, for 20 slots of `network`. */
async function writeInvite(t: TestContext, fields: Partial<InviteFields> = {}): Promise<string> {
  const canonical = encodeInvite({
    network: network.id,
    invite: nodePair(7).key,
    issuedMs: 1_000,
    notAfterMs: 0,
    slots: 20,
    weight: 1,
    rights: 0,
    labels: [],
    enrol: keyOf(4),
    ext: [],
    ...fields
  })
  const invite = decodeInvite(concat([canonical, sign(canonical, person(4))]))
  const seed = hash([Uint8Array.of(2, 7, 0, 0)])
  const file = { invite, seed, join: { version: 1, trustId: invite.network } }
  const path = join(await t.tmp(), 'demo.invite')
  await writeFile(path, toLine(encodeInviteFile(file)))
  return path
}

async function configOf(home: string) {
  const file = join(home, 'ota-node.toml')
  return (await readConfig({ file, named: true, env: {}, flags: {} })).config
}

test('a bare invite file is enough: it carries network and checkpoint', async (t) => {
  const home = join(await t.tmp(), 'home')
  const invite = await writeInvite(t)
  const result = await runNodeCli(['join', invite, '--slot', '3', '--home', home, '--json'])
  t.is(result.exit, 0)
  const config = await configOf(home)
  t.alike([config.network, config.invite, config.slot], [joinOf(network), invite, 3])
  t.alike(await readdir(home), ['ota-node.toml'], 'keys are generated on first run')
  const again = await runNodeCli(['join', invite, '--slot', '3', '--home', home])
  t.is(again.exit, 0)
  t.ok(again.stdout.includes('already'))
})

test('a join string works alone or with --invite', async (t) => {
  const home = await t.tmp()
  t.is((await runNodeCli(['join', joinOf(network), '--home', home])).exit, 0)
  t.alike([(await configOf(home)).network, (await configOf(home)).invite], [joinOf(network), null])
  const second = await t.tmp()
  const invite = await writeInvite(t)
  const result = await runNodeCli(['join', joinOf(network), '--invite', invite, '--home', second])
  t.is(result.exit, 0)
  t.is((await configOf(second)).invite, invite)
})

test('an invite of another network, and one given twice, are refused', async (t) => {
  const home = await t.tmp()
  const invite = await writeInvite(t)
  const wrong = await runNodeCli([
    'join',
    joinOf(other),
    '--invite',
    invite,
    '--home',
    home,
    '--json'
  ])
  t.alike([wrong.exit, wrong.final?.code], [11, 'WRONG_NETWORK'])
  const twice = await runNodeCli(['join', invite, '--invite', invite, '--home', home, '--json'])
  t.alike([twice.exit, twice.final?.code], [2, 'USAGE'])
  const slot = await runNodeCli(['join', joinOf(network), '--slot', '3', '--home', home, '--json'])
  t.alike([slot.exit, slot.final?.message], [2, '--slot needs an invite'])
  t.alike(await readdir(home), [])
})

test('a slot the invite does not have is refused before anything is written', async (t) => {
  const home = await t.tmp()
  const result = await runNodeCli([
    'join',
    await writeInvite(t),
    '--slot',
    '20',
    '--home',
    home,
    '--json'
  ])
  t.is(result.exit, 2)
  t.is(result.final?.message, 'slot 20 is outside the invite, which has 20')
  t.is(result.final?.hint, 'choose a slot from 0 to 19')
  t.alike(await readdir(home), [])
})

test('an expired, forged or malformed invite is rejected', async (t) => {
  const home = await t.tmp()
  const expired = await runNodeCli([
    'join',
    await writeInvite(t, { notAfterMs: 2_000 }),
    '--home',
    home,
    '--json'
  ])
  t.alike([expired.exit, expired.final?.code], [16, 'NOT_ELIGIBLE'])
  t.is(expired.final?.message, 'the invite has expired')
  t.ok(expired.final?.hint?.includes('ota-publish invite'))
  const forged = await runNodeCli([
    'join',
    await writeInvite(t, { enrol: keyOf(5) }),
    '--home',
    home,
    '--json'
  ])
  t.alike([forged.exit, forged.final?.code], [11, 'BAD_SIGNATURE'])
  const path = join(await t.tmp(), 'note.txt')
  await writeFile(path, 'no invite\n')
  const none = await runNodeCli(['join', path, '--home', home, '--json'])
  t.alike([none.exit, none.final?.code], [11, 'NOT_CANONICAL'])
  const typo = await runNodeCli(['join', 'nowhere.invite', '--home', home, '--json'])
  t.alike([typo.exit, typo.final?.code], [2, 'USAGE'])
  t.alike(await readdir(home), [])
})

test('a home cannot join a second network', async (t) => {
  const home = await t.tmp()
  await runNodeCli(['join', joinOf(network), '--home', home])
  const before = await readFile(join(home, 'ota-node.toml'), 'utf8')
  const result = await runNodeCli(['join', joinOf(other), '--home', home, '--json'])
  t.alike([result.exit, result.final?.code], [2, 'CONFIG_INVALID'])
  t.ok(result.final?.hint?.includes('a separate home'))
  t.is(await readFile(join(home, 'ota-node.toml'), 'utf8'), before)
  const usedHome = await t.tmp()
  await mkdir(join(usedHome, 'trusted'))
  await writeFile(join(usedHome, 'trusted', toZ32(network.id)), wire(network.first))
  const conflict = await runNodeCli(['join', joinOf(other), '--home', usedHome, '--json'])
  t.alike(
    [conflict.exit, conflict.final?.code],
    [2, 'CONFIG_INVALID'],
    'detected from stored statements'
  )
  t.is((await runNodeCli(['join', joinOf(network), '--home', usedHome])).exit, 0)
})

test('settings missing from an existing config are reported, not written', async (t) => {
  const home = await t.tmp()
  const file = join(home, 'ota-node.toml')
  const text = `network = "${toZ32(network.id)}"\nlevel = "stage"\n`
  await writeFile(file, text)
  const invite = await writeInvite(t)
  const result = await runNodeCli(['join', invite, '--slot', '1', '--home', home, '--json'])
  t.is(result.final?.code, 'CONFIG_INVALID')
  t.ok(result.final?.message?.includes(`invite = "${invite}"`))
  const withCheckpoint = await runNodeCli(['join', joinOf(network), '--home', home, '--json'])
  t.ok(
    withCheckpoint.final?.message?.includes(`network = "${joinOf(network)}"`),
    'the checkpoint is suggested'
  )
  t.is((await runNodeCli(['join', toZ32(network.id), '--home', home])).exit, 0)
  t.is(await readFile(file, 'utf8'), text)
  await writeFile(file, 'level = "stage"\n')
  const bare = await runNodeCli(['join', joinOf(network), '--home', home, '--json'])
  t.ok(bare.final?.message?.endsWith('names no network'))
})

test('a dry run validates its input and writes nothing', async (t) => {
  const home = join(await t.tmp(), 'home')
  const result = await runNodeCli(['join', await writeInvite(t), '--home', home, '--dry-run'])
  t.is(result.exit, 0)
  t.ok(result.stdout.startsWith('would write '))
  const slot = await runNodeCli([
    'join',
    await writeInvite(t),
    '--slot',
    '99',
    '--home',
    home,
    '--dry-run'
  ])
  t.is(slot.exit, 2)
  t.alike(await readdir(join(home, '..')), [])
})

/** A home that has claimed slot 1 of the invite. */
async function enrolledHome(t: TestContext, invite: string): Promise<string> {
  const home = await t.tmp()
  const claim = ['reset-identity', '--invite', invite, '--slot', '1', '--home', home]
  t.is((await runNodeCli(claim)).exit, 0)
  return home
}

test('a cloned home is told how to get another slot', async (t) => {
  const invite = await writeInvite(t)
  const home = await enrolledHome(t, invite)
  const flags = [invite, '--slot', '2', '--home', home, '--json']
  t.is((await runNodeCli(['setup', ...flags, '--dry-run'])).exit, 2)
  const { final } = await runNodeCli(['join', ...flags])
  t.ok(final?.message?.includes('membership for slot 1'))
  const remedy = /run: ota-node (.*);/.exec(final?.hint ?? '')?.[1] ?? ''
  t.is((await runNodeCli(remedy.split(' '))).exit, 0, remedy)
  t.is((await runNodeCli(['join', ...flags])).exit, 0)
})

test('run --invite saves its flags, and replaces them until the file is edited', async (t) => {
  const [home, invite] = [await t.tmp(), await writeInvite(t)]
  const file = join(home, 'ota-node.toml')
  const save = async (flags: object, command: readonly string[] | null = null) => {
    await saveFlags(home, { flags: { invite, ...flags }, invite, command }, (event) =>
      t.fail(event)
    )
    return await configOf(home)
  }
  const first = await save({ channel: 'beta', swarm: { port: 4 } }, ['./app'])
  t.alike([first.network, first.channel, first.swarm.port], [joinOf(network), 'beta', 4])
  t.alike(first.app.command, ['./app'])
  const secret = (await readFile(invite, 'utf8')).trim()
  t.absent((await readFile(file, 'utf8')).includes(secret.slice(-100, -60)))
  await rm(invite)
  const second = await save({})
  t.alike([second.network, second.channel, second.app.command], [joinOf(network), 'stable', null])
  await writeFile(file, 'name = "mine"\n', { flag: 'a' })
  const third = await save({ channel: 'beta' })
  t.alike([third.name, third.channel], ['mine', 'stable'])
})

test("another network's invite is neither saved nor used by an enrolled node", async (t) => {
  const home = await enrolledHome(t, await writeInvite(t))
  const invite = await writeInvite(t, { network: other.id })
  await saveFlags(home, { flags: { invite }, invite, command: null }, (event) => t.fail(event))
  t.absent((await readdir(home)).includes('ota-node.toml'))
  const file = join(home, 'ota-node.toml')
  await writeFile(file, `network = "${joinOf(network)}"\ninvite = "${invite}"\n`)
  const used = async (flags: Readonly<Record<string, string>>) => {
    const loaded = await readConfig({ file, named: true, env: {}, flags })
    return (await withoutReplacedInvite(home, loaded)).config.invite
  }
  t.is(await used({}), null)
  t.is(await used({ invite }), invite, 'a flag is reported by the daemon')
})

test('setup checks its input before it changes anything', async (t) => {
  const [folder, invite] = [await t.tmp(), await writeInvite(t)]
  const setup = async (...flags: readonly string[]) =>
    await runNodeCli(['setup', ...flags, '--home', join(folder, 'shop'), '--dry-run'])
  const env = join(folder, 'shop.env')
  await writeFile(env, 'PASSWORD=secret\n')
  const { stdout } = await setup(invite, '--env-file', env, '--channel', 'web', '--name', 'web-1')
  const settings = ['envFile = "app.env"', 'channel = "web"', 'name = "web-1"', 'upswell-shop']
  for (const line of [...settings, 'ota-node@shop.service', 'Type=notify']) {
    t.ok(stdout.includes(line), line)
  }
  await writeFile(env, 'not an assignment\n')
  for (const flags of [
    ['--env-file', env],
    ['--env-file', `${env}.missing`],
    ['--label', 'no value'],
    ['--channel', 'Not Valid'],
    ['--service', '../x'],
    ['--slot', '20']
  ]) {
    t.is((await setup(invite, ...flags)).exit, 2, flags.join(' '))
  }
  t.is((await setup(`${invite}.missing`)).exit, 2)
  t.is((await setup(await writeInvite(t, { notAfterMs: 2_000 }))).exit, 16)
  t.alike(await readdir(folder), ['shop.env'])
})

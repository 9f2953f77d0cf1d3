// Publishes private releases in every way, and reads them with and without the right keys.
import test from 'brittle'
import { generateKeyPairSync } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createPublisher } from '../../../../lib/publisher/api/publisher.ts'
import { subscribe } from '../../../../lib/library/subscribe/subscribe.ts'
import { MIB } from '../../../../lib/core/base/units.ts'
import { noise } from '../../../support/core/artifact/trees.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import {
  InProcessCli,
  useFastKeyDerivation,
  loopback,
  errorOf
} from '../../../support/cli/in-process-cli.ts'
import {
  filesWith,
  PrivateTeam,
  secretName,
  secretText
} from '../../../support/cli/private-team.ts'
import { codeOf } from '../../../support/error-code.ts'
import { reservePort } from '../../../support/ports.ts'
import { removeTree } from '../../../support/remove-tree.ts'
import { nextEvent } from '../../../support/library/subscription-helpers.ts'
import { startApp } from '../../../support/library/updater-helpers.ts'
import { PackCache } from '../../../../lib/core/artifact/work-cache.ts'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { readConfig } from '../../../../lib/host/config/read-config.ts'
import { runSeeder } from '../../../../lib/daemon/run/run-seeder.ts'
import { FileCache } from '../../../../lib/host/system/file-cache.ts'
import { decodePackFile } from '../../../../lib/publisher/pack/pack.ts'

useFastKeyDerivation()
const slow = { timeout: 240_000 }

/** Seeds from the home of `a`, and returns its address. */
async function seed(team: PrivateTeam): Promise<{ address: string; close(): Promise<void> }> {
  const network = { host: '127.0.0.1', port: await reservePort(), bootstrap: [] }
  const seeder = await createPublisher({ home: team.person('a').home, network }).seed()
  return { address: seeder.address ?? '', close: () => seeder.close() }
}

/** A new home with the key of `a`, as in a CI job. */
async function freshHome(
  team: PrivateTeam,
  name: string,
  network: string,
  peers: string
): Promise<void> {
  await team.must('a', 'keys', 'export', '--label', 'me', '-o', `file:${name}.key`)
  await team.must(name, 'keys', 'import', `file:${name}.key`)
  await team.must(name, 'join', network, '--peers', peers, ...loopback)
}

test(
  'exports hide contents and names; a later invite reads, a revoked slot stops',
  slow,
  async (t) => {
    const team = await PrivateTeam.create(t)
    await team.initSolo()
    const first = await team.release('1')
    await team.must('a', 'export', '--mirror', 'file:mirror')
    t.is(await team.readAs('first.invite', 3, first), secretText('1'))
    for (const place of ['mirror', 'reader-0.bundle', 'reader-0', 'home-a/store']) {
      t.ok(existsSync(team.file(place)))
      for (const text of [secretName, secretText('1'), 'OTC1', 'OPC1'])
        t.alike(filesWith(team.file(place), text), [], `no ${text} in ${place}`)
    }
    await team.must('a', 'revoke', 'file:first.invite:3', '--alone')
    await team.must('a', 'invite', '-o', 'file:later.invite', '--alone')
    t.is(await team.readAs('later.invite', 0, first), secretText('1'))
    const second = await team.release('2')
    t.is(await codeOf(team.readAs('first.invite', 3, second)), 'NO_KEY')
    t.is(await team.readAs('first.invite', 2, second), secretText('2'))
    const { stdout } = await team.run('a', 'review', second, '--build', 'file:site')
    const long = (await team.run('a', 'review', second, '--long')).stdout
    t.ok(/private +encrypted.*needs +Upswell 0\.6\.0/s.test(long), long)
    t.ok(/download +\d+ B from "1"/.test(stdout), 'the patch is shown')
    t.absent(stdout.includes('unknown field'))
  }
)

test('promote and rollback encrypt the files again, with a new key', slow, async (t) => {
  const team = await PrivateTeam.create(t)
  await team.initSolo()
  const first = await team.release('1')
  const staged = await team.release('2', '--channel', 'staging')
  await team.must('a', 'revoke', 'file:first.invite:1', '--alone')
  const promoted = String(
    (await team.must('a', 'promote', staged, '--plan', 'fast', '--alone'))['release']
  )
  t.is(await team.readAs('first.invite', 0, promoted), secretText('2'))
  t.is(await codeOf(team.readAs('first.invite', 1, promoted)), 'NO_KEY')
  const back = String((await team.must('a', 'rollback', '--alone'))['release'])
  t.not(back, first)
  t.is(await team.readAs('first.invite', 0, back), secretText('1'))
  await team.release('4')
  await team.release('5')
  const { stdout } = await team.run('a', 'rollback', '--alone', '--yes')
  t.ok(/download +\d+ B from "5"/.test(stdout), 'there is a patch from the release that it ends')
  team.writeSite('3')
  const dry = await team.run('a', 'release', 'file:site', '--alone', '--dry-run')
  t.is(dry.exit, 0, dry.stderr)
})

test('a rollback makes no slow patch to the files that nodes still have', slow, async (t) => {
  const team = await PrivateTeam.create(t)
  await team.initSolo()
  const program = noise(3 * MIB, 1)
  const release = async (version: string): Promise<void> => {
    team.writeSite(version)
    writeFileSync(team.file('site/program'), program.fill(Number(version), 0, 8))
    await team.release(version)
  }
  const rollBack = async (to: string): Promise<string> =>
    (await team.run('a', 'rollback', '--to', to, '--alone', '--yes')).stdout
  for (const version of ['1', '2', '3', '4']) await release(version)
  t.ok(/download +[\d.]+ kB from/.test(await rollBack('3')), 'chunks, for the previous release')
  t.ok(/download +\d+ B from "3"/.test(await rollBack('2')), 'nodes may have removed an older one')
})

test(
  'a draft from before a revocation is refused, and so is a release after a removal',
  slow,
  async (t) => {
    const team = await PrivateTeam.create(t)
    await team.createNetwork(['a', 'b', 'c'], '--private')
    team.writeBuild('build', '1')
    await team.must('a', 'pack', 'file:build', '-o', 'file:r.pack')
    const propose = ['propose', 'file:r.pack', '-o', 'file:r.req', '--kind', 'code']
    t.is(
      errorOf(await team.run('a', ...propose)),
      'cannot encrypt the release: the network has no key record'
    )
    await team.must('a', 'invite', '--slots', '8', '-o', 'file:first.invite')
    await team.must('a', ...propose)
    const answers = await team.sign('r', 'a', 'b')
    await team.must('a', 'revoke', 'file:first.invite:1', '--alone')
    const late = await team.run('a', 'commit', 'file:r.req', ...answers, '--alone', '-y', '--json')
    t.is(late.lines.at(-1)?.code, 'STALE_KEYS')
    await team.must('a', 'trust', 'revoke', 'c', '-o', 'file:t2.req')
    const next = await team.run(
      'a',
      'commit',
      'file:t2.req',
      ...(await team.sign('t2', 'a', 'b')),
      '--alone',
      '-y'
    )
    t.ok(
      next.stderr.includes('before the next release, an enroller runs: ota-publish rekey'),
      next.stderr
    )
    t.ok(
      errorOf(await team.run('a', ...propose)).endsWith('a removed signer can read the current key')
    )
    t.alike(await team.must('a', 'rekey', '--alone'), { signers: 2, invites: 1, rotated: true })
    await team.must('a', ...propose)
    await team.must('a', 'commit', 'file:r.req', ...(await team.sign('r', 'a', 'b')), '--alone')
  }
)

test('a public network switches with a trust and its invite files', slow, async (t) => {
  const team = await PrivateTeam.create(t)
  await team.createNetwork(['a'])
  await team.must('a', 'invite', '--slots', '8', '-o', 'file:first.invite')
  const open = await team.release('1')
  t.is(errorOf(await team.run('a', 'rekey', '--alone')), 'demo is not private')
  await team.must('a', 'export', '-o', 'file:public.bundle')
  t.is(filesWith(team.file('public.bundle'), 'OTC1').length, 1, 'the search finds plaintext')
  const proposed = await team.run('a', 'trust', 'propose', '--private', '-o', 'file:t2.req')
  t.ok(proposed.stdout.includes('~ releases private, was public'))
  await team.must('a', 'commit', 'file:t2.req', ...(await team.sign('t2', 'a')), '--alone')
  t.ok((await team.run('a', 'rekey', '--alone')).stderr.includes('cannot read releases: pass'))
  const second = await team.release('2')
  t.is(await codeOf(team.readAs('first.invite', 0, second)), 'NO_KEY')
  await team.must('a', 'rekey', 'file:first.invite', '--alone')
  t.is(await team.readAs('first.invite', 0, second), secretText('2'), 'without a new release')
  t.is(await team.readAs('first.invite', 0, open), secretText('1'))
  const back = String((await team.must('a', 'rollback', '--alone'))['release'])
  await team.must('a', 'export', back, '-o', 'file:back.bundle')
  t.alike(filesWith(team.file('back.bundle'), 'OTC1'), [])
  const refused = await team.run('z', 'init', '--name', 'x', '--solo', '--open', '--private')
  t.is(errorOf(refused), '--open and --private are mutually exclusive')
})

test(
  'a new home patches from what it decrypts, and asks for the passphrase once',
  slow,
  async (t) => {
    const team = await PrivateTeam.create(t)
    const network = await team.initSolo()
    const first = await team.release('1')
    const seeder = await seed(team)
    t.teardown(() => seeder.close())
    team.writeSite('2')
    const { passphrase } = team.person('a')

    await freshHome(team, 'api', network, seeder.address)
    const options = {
      home: team.person('api').home,
      network: { host: '127.0.0.1', peers: [seeder.address], bootstrap: [] }
    }
    t.alike((await createPublisher(options).pack(team.file('site'))).patches, [], 'without a key')
    const packed = await createPublisher({ ...options, decryptWith: { passphrase } }).pack(
      team.file('site')
    )
    t.alike(
      packed.patches.map(({ from }) => from),
      [first]
    )

    await freshHome(team, 'ci', network, seeder.address)
    const ci = new InProcessCli(team.person('ci').home, passphrase)
    const flags = ['--plan', 'fast', '--seeds', '1', '-y', '--peers', seeder.address, ...loopback]
    const { exit, stdout, stderr } = await ci.run('release', team.file('site'), ...flags)
    t.is(exit, 0, stderr)
    t.ok(/download +\d+ B from "1"/.test(stdout), stdout)
    t.is(ci.typed.length, 1)
  }
)

test(
  'the library and the updater decrypt with their invite, and keep no copy of it',
  slow,
  async (t) => {
    const team = await PrivateTeam.create(t)
    const network = await team.initSolo()
    await team.release('1')
    const seeder = await seed(team)
    t.teardown(() => seeder.close())
    const invite = readFileSync(team.file('first.invite'), 'utf8')
    const options = { network, host: '127.0.0.1', peers: [seeder.address], bootstrap: [], invite }
    const subscription = subscribe({ ...options, folder: team.file('library'), slot: 1 })
    t.teardown(() => subscription.close())
    const { release } = await nextEvent(subscription[Symbol.asyncIterator](), 'release')
    await subscription.fetch(release.id, team.file('fetched'))
    t.is(readFileSync(team.file(`fetched/${secretName}`), 'utf8'), secretText('1'))
    const updater = await startApp(t, {
      ...options,
      folder: team.file('app'),
      slot: 2,
      background: false
    })
    await updater.update()
    t.is(filesWith(team.file('app'), secretText('1')).length > 0, true)
    t.alike(filesWith(team.file('library'), invite.trim()), [])
  }
)

test('an external signer decrypts with a key derived from its signature', slow, async (t) => {
  const team = await PrivateTeam.create(t)
  const { privateKey, publicKey } = generateKeyPairSync('ed25519')
  writeFileSync(team.file('token.pem'), privateKey.export({ format: 'pem', type: 'pkcs8' }))
  writeFileSync(
    team.file('token.cjs'),
    `const { readFileSync: read } = require('fs')
    process.stdout.write(require('crypto').sign(null, read(0), read(__dirname + '/token.pem')))`
  )
  const key = toZ32(publicKey.export({ format: 'der', type: 'spki' }).subarray(-32))
  const external = ['--sign-with', `${process.execPath} ${team.file('token.cjs')}`]
  await team.must(
    'a',
    'keys',
    'new',
    '--label',
    'me',
    '--public',
    key,
    '-o',
    'file:plain.card',
    ...external
  )
  await team.must('a', 'keys', 'card', '--label', 'me', '-o', 'file:me.card', ...external)
  const draft = (card: string): Promise<unknown> =>
    team.must(
      'b',
      'init',
      '--name',
      'x',
      '--private',
      '--card',
      card,
      '--enroller',
      card,
      '-o',
      'file:x.req'
    )
  await draft('file:plain.card')
  const warned = await team.run('a', 'sign', 'file:x.req', '--dry-run', '-y')
  t.ok(warned.stderr.includes('"me" will be unable to decrypt'), warned.stderr)
  await draft('file:me.card')
  t.ok((await team.run('a', 'review', 'file:x.req')).stdout.includes('me decrypts with key'))

  await team.initSolo(...external)
  await team.release('1', ...external)
  await team.must('a', 'revoke', 'file:first.invite:1', '--alone', ...external)
  await team.release('2', ...external)
  removeTree(join(team.person('a').home, 'packs'))
  const typed = team.person('a').typed.length
  const back = String((await team.must('a', 'rollback', '--alone', ...external))['release'])
  t.is(await team.readAs('first.invite', 0, back), secretText('1'))
  t.is(team.person('a').typed.length, typed, 'no passphrase is needed')
})

test('with --access any, a seeder carries a release and stores no plaintext', slow, async (t) => {
  const team = await PrivateTeam.create(t)
  const kind = ['--solo', '--private', '--access', 'any', ...loopback]
  const network = String((await team.must('a', 'init', '--name', 'demo', ...kind))['join'])
  await team.must('a', 'invite', '--slots', '8', '-o', 'file:first.invite')
  const first = await team.release('1')
  const flags = { network, swarm: { host: '127.0.0.1', bootstrap: 'none' } }
  const { config } = await readConfig({
    file: team.file('none.toml'),
    named: false,
    env: {},
    flags
  })
  const stop = new AbortController()
  let running = Promise.resolve()
  const address = await new Promise<string>((resolve, reject) => {
    const onOpen = (text: string | null): void => resolve(text ?? '')
    running = runSeeder(team.file('seeder'), config, {
      log: noop,
      signal: stop.signal,
      onOpen
    }).catch(reject)
  })
  t.teardown(async () => {
    stop.abort()
    await running
  })
  await team.must('a', 'release', 'file:site', '--seeds', '1', '--plan', 'fast', '--peers', address)

  const invite = readFileSync(team.file('first.invite'), 'utf8')
  const options = { network, host: '127.0.0.1', peers: [address], bootstrap: [], invite }
  const subscription = subscribe({ ...options, folder: team.file('library') })
  t.teardown(() => subscription.close())
  await nextEvent(subscription[Symbol.asyncIterator](), 'release')
  await subscription.fetch(first, team.file('fetched'))
  t.is(readFileSync(team.file(`fetched/${secretName}`), 'utf8'), secretText('1'))
  for (const text of [secretName, secretText('1'), 'OTC1', 'ota.json'])
    t.alike(filesWith(team.file('seeder'), text), [], text)
})

test('cached blocks that are not the packed ones are never encrypted', slow, async (t) => {
  const team = await PrivateTeam.create(t)
  await team.initSolo()
  team.writeSite('1')
  await team.must('a', 'pack', 'file:site', '--no-patches', '-o', 'file:r.pack')
  const { artifact } = decodePackFile(readFileSync(team.file('r.pack')), 'r.pack')[0]!
  // An entry with a valid checksum.
  const cache = new FileCache(join(team.person('a').home, 'cache'), { onError: noop })
  await new PackCache(cache).putCore(artifact.tree, fromText('another head'), [])
  const { release } = await team.must(
    'a',
    'propose',
    'file:r.pack',
    '--kind',
    'code',
    '-o',
    'file:r.req'
  )
  await team.must('a', 'sign', 'file:r.req', '-o', 'file:r.sig')
  await team.must('a', 'commit', 'file:r.req', 'file:r.sig', '--alone')
  t.is(await team.readAs('first.invite', 0, String(release)), secretText('1'), 'the folder is used')
})

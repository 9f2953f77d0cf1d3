// Tests key files, single-signer networks and --dry-run.
import test from 'brittle'
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { Signers } from '../../../support/cli/signers.ts'
import { errorOf } from '../../../support/cli/in-process-cli.ts'

test('a key file is encrypted and private, and a card carries nothing secret', async (t) => {
  const signers = new Signers(await t.tmp())
  await signers.newKey('a')
  const file = signers.file('home-a/config/upswell/keys/a.key')
  t.is(statSync(file).mode & 0o777, 0o600)
  const feed = signers.file('home-a/state/upswell/publish/feeds/a.feed')
  t.is(statSync(feed).mode & 0o777, 0o600)
  const exported = await signers.run('a', 'keys', 'export', '--label', 'a', '-o', 'a.key')
  t.is(exported.exit, 0)
  await signers.must('other', 'keys', 'import', 'a.key')
  const imported = signers.file('home-other/config/upswell/keys/a.key')
  t.is(readFileSync(imported, 'utf8'), readFileSync(file, 'utf8'), 'still encrypted')
  t.ok((await signers.run('other', 'keys', 'list')).stdout.startsWith('a  key '))
  const solo = ['init', '--name', 'x', '--solo', '--key', 'a', '--passphrase-fd', '3', '-y']
  const wrong = await signers.run('other', ...solo)
  t.is(wrong.exit, 30)
  t.is(errorOf(wrong), 'wrong passphrase for key "a"')
  const again = await signers.run('a', 'keys', 'new', '--label', 'a', '--passphrase-fd', '3')
  t.is(again.exit, 2)
  t.is(errorOf(again), 'key "a" already exists')
})

test('init --solo creates a single-signer network and warns about it', async (t) => {
  const signers = new Signers(await t.tmp(), { alwaysSpawn: true })
  const args = ['init', '--name', 'mine', '--solo', '--passphrase-fd', '3', '-y']
  const solo = await signers.run('me', ...args)
  t.is(solo.exit, 0)
  t.ok(solo.stderr.includes('warning: one key in every role'))
  t.ok(/network \w{52}\njoin {4}\w{52}@1:\w{52}\n$/.test(solo.stdout))
  const invite = ['invite', '--slots', '3', '--passphrase-fd', '3', '-o', 'mine.invite']
  t.is((await signers.run('me', ...invite)).exit, 0)
  t.is(statSync(signers.file('mine.invite')).mode & 0o777, 0o600)
  const overwrite = await signers.run('me', ...invite)
  t.is(overwrite.exit, 2, 'an invite never overwrites a file')
})

test('--dry-run validates and writes nothing', async (t) => {
  const signers = new Signers(await t.tmp())
  const dry = ['keys', 'new', '--label', 'a', '--dry-run', '--json']
  t.is((await signers.run('a', ...dry)).exit, 0)
  t.is((await signers.run('a', 'keys', 'list')).stdout, '')
  signers.writeBuild('build', '1.0.0')
  t.is((await signers.run('a', 'pack', 'build', '-o', 'x.pack', '--dry-run')).exit, 0)
  t.absent(existsSync(signers.file('x.pack')))
  writeFileSync(signers.file('build/ota.json'), '{"ota":1}')
  const bad = await signers.run('a', 'pack', 'build', '-o', 'x.pack', '--dry-run')
  t.is(bad.exit, 15)
})

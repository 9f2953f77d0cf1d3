// Wrong files are refused quickly, and ordinary text is accepted.
import test, { type TestContext } from 'brittle'
import { execFileSync } from 'node:child_process'
import { closeSync, openSync, readFileSync, truncateSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { readConfig } from '../../../../lib/host/config/read-config.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { readRequest } from '../../../../lib/publisher/drafts/request.ts'
import { advertisedAddress } from '../../../../lib/publisher/network/settings.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { InProcessSigners, useFastKeyDerivation } from '../../../support/cli/in-process-cli.ts'
import { Signers } from '../../../support/cli/signers.ts'

useFastKeyDerivation()
const propose = ['propose', 'file:r.pack', '--kind', 'code', '-o', 'file:r.req']

const toUtf16 = (path: string): void =>
  writeFileSync(path, `\ufeff${readFileSync(path, 'utf8').replaceAll('\n', '\r\n')}`, 'utf16le')

const prefetch = (file: object, nodes: number) =>
  readPolicyFile(file, { nodes }).policy.plan.prefetchMs

async function setUp(t: TestContext, ...initFlags: string[]) {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'], ...initFlags)
  signers.writeBuild('build', '1.0.0')
  await signers.must('a', 'pack', 'file:build', '--no-patches', '-o', 'file:r.pack')
  const prints = async (pattern: RegExp, ...args: string[]): Promise<void> => {
    const { stderr } = await signers.run('a', ...args)
    t.ok(pattern.test(stderr), `${args.join(' ')}: ${stderr.split('\n')[0]}`)
  }
  return { signers, prints }
}

test('huge and endless files are refused with the limit', async (t) => {
  const { signers, prints } = await setUp(t)
  await signers.must('a', ...propose)
  const huge = signers.file('huge')
  writeFileSync(huge, '')
  truncateSync(huge, 3 * 2 ** 30)
  for (const path of [huge, '/dev/zero']) {
    for (const command of [
      [...propose, '--plan'],
      [...propose, '--notes'],
      [...propose, '--bootstrap', 'none', '--config'],
      [...propose, '--bootstrap', 'none', '--invite'],
      propose,
      ['review'],
      ['verify', 'file:r.req'],
      ['keys', 'import'],
      ['trust', 'rotate', '--drop', 'a', '--add']
    ]) {
      await prints(/is larger than \d+ bytes/, ...command, path)
    }
    const inputs = { file: signers.file('none'), named: false, env: {}, flags: {} }
    await t.exception(readConfig({ ...inputs, file: path }), /1 MiB/)
    await t.exception(
      readConfig({ ...inputs, flags: { app: { envFile: path } } }),
      /envFile.*1 MiB/
    )
  }
  truncateSync(signers.file('build/ota.json'), 3 * 2 ** 30)
  await prints(/ota.json: at most 65536 bytes/, 'pack', 'file:build')
})

test('a pipe is read if it has a writer, and refused otherwise', async (t) => {
  const pipe = `${await t.tmp()}/pipe`
  execFileSync('mkfifo', [pipe])
  const [bytes] = await Promise.all([realDisk().read(pipe, 1_024), writeFile(pipe, 'text')])
  t.is(bytes?.byteLength, 4)
  await t.exception(realDisk().read(pipe, 1_024), /nothing writes to/)
})

test('pasted text and files saved on Windows are accepted', async (t) => {
  const { signers } = await setUp(t)
  const text = '- cafe\u0301\tfix\r\n- 修正 🎉'
  writeFileSync(signers.file('notes'), `\ufeff${text}\r\n`)
  toUtf16(signers.file('r.pack'))
  const { release, label } = await signers.must(
    'a',
    ...propose,
    '--notes',
    'file:notes',
    '--label',
    'e\u0301te\u0301\r'
  )
  t.is(label, 'été')
  toUtf16(signers.file('r.req'))
  const { body } = await readRequest(realDisk(), signers.file('r.req'))
  t.is(body.tag === 'release' ? body.release.notes : null, '- café fix\n- 修正 🎉')
  const answers = await signers.sign('r', 'a')
  answers.forEach(toUtf16)
  await signers.must('a', 'commit', 'file:r.req', ...answers, '--alone')
  await signers.must('a', 'pause', String(release), '--reason', text, '-o', 'file:p.req')
  await signers.must('a', 'brake', String(release), '--reason', text, '--alone')
  await signers.must('a', 'invite', '--label', 'site=Zu\u0308rich', '-o', 'file:i')
})

test('a key created from a passphrase file with a byte order mark opens with it', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  writeFileSync(signers.file('pass'), '\ufeffa passphrase\r\n')
  for (const command of [
    ['init', '--solo', '--name', 'demo'],
    ['invite', '-o', 'file:i']
  ]) {
    const fd = openSync(signers.file('pass'), 'r')
    const { exit, stderr } = await signers.run('a', ...command, '-y', '--passphrase-fd', String(fd))
    closeSync(fd)
    t.is(exit, 0, stderr)
  }
})

test('refusals name the field or file', async (t) => {
  const { signers, prints } = await setUp(t)
  writeFileSync(signers.file('notes'), 'x'.repeat(2_000))
  await prints(/notes: at most 1024 bytes, have 2000/, ...propose, '--notes', 'file:notes')
  await prints(/label: control character/, ...propose, '--label', '\u001b[2J')
  await prints(/channel: need a-z/, ...propose, '--channel', 'Beta Users')
  for (const [name, text] of [
    ['a.json', ''],
    ['b.toml', '\ufeff\r\n'],
    ['c.toml', '# later\n']
  ] as const) {
    writeFileSync(signers.file(name), text)
    await prints(/plan file .* is empty/, ...propose, '--plan', `file:${name}`)
  }
})

test('commands warn of a trust that is due for renewal', async (t) => {
  const { prints } = await setUp(t, '--expires', '10d')
  for (const command of [
    propose,
    ['sign', 'file:r.req', '-y', '-o', 'file:r.sig'],
    ['trust', 'show']
  ]) {
    await prints(/trust 1 expires in 10 d.*trust propose/, ...command)
  }
})

test('custom stages get the default prefetch, and ranges use the units of the file', async (t) => {
  const stages = [{ share: 20 }, { share: 100 }]
  t.is(prefetch({ plan: 'custom', stages }, 500), 30 * MINUTE)
  t.is(prefetch({ plan: 'custom', stages }, 5_000), 6 * HOUR)
  t.is(prefetch({ stages }, 10), 30 * MINUTE)
  t.is(prefetch({ stages, prefetch: '0s' }, 500), 0)
  await t.exception(
    () => prefetch({ prefetch: '15d' }, 500),
    /prefetch: must be from 0s to 14d, not 15d/
  )
  await t.exception(() => prefetch({ undoUpTo: 40 }, 500), /from 0% to 10%, not 40%/)
  await t.exception(() => prefetch({ gate: { alpha: 0.5 } }, 500), /from 0.001 to 0.05, not 0.5/)
  await t.exception(() => prefetch({ gate: { rho0: 4 } }, 500), /from 1 to 3, not 4/)
})

test('text that a statement cannot hold is a usage error', async (t) => {
  const signers = new Signers(await t.tmp())
  const long = 'x'.repeat(2_000)
  t.is((await signers.run('a', 'init', '--solo', '--name', long)).exit, 2)
  await signers.createSoloNetwork('a')
  signers.writeBuild('build', '1.0.0')
  await signers.must('a', 'pack', 'build', '-o', 'app.pack')
  writeFileSync(signers.file('notes'), long)
  const commands = [
    ['propose', 'app.pack'],
    ['release', 'build', '--alone'],
    ['rollback', '--alone']
  ]
  for (const [flag, value] of Object.entries({
    '--label': long,
    '--channel': long,
    '--notes': 'notes'
  })) {
    for (const command of commands) {
      const { exit, stderr } = await signers.run('a', ...command, flag, value)
      t.ok(exit === 2 && stderr.includes(flag), stderr)
    }
  }
})

test('a wrong plan version, port or address says what is expected', async (t) => {
  const { signers, prints } = await setUp(t)
  writeFileSync(signers.file('plan.json'), '{ "policy": "fast" }')
  await prints(/version of the plan format[^]*"plan"/, ...propose, '--plan', 'file:plan.json')
  const seed = ['seed', '--bootstrap', 'none', '--host', '127.0.0.1']
  writeFileSync(signers.file('swarm.toml'), '[swarm]\nport = "49911"\n')
  await prints(/swarm.port must be a number from 1/, ...seed, '--config', 'file:swarm.toml')
  await prints(/before the colon/, ...seed, '--peers', `:49911#${'y'.repeat(52)}`)
  await prints(/from 1 to 65535/, ...seed, '--peers', `127.0.0.1:0#${'y'.repeat(52)}`)
  await t.exception(async () => advertisedAddress({ host: '', port: 49_911 }), /--host is empty/)
})

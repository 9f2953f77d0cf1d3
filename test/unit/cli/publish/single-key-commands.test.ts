// Tests the commands that need only one key (brake, attest, revoke), offline.
import test from 'brittle'
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import {
  InProcessCli,
  InProcessSigners,
  useFastKeyDerivation,
  type PublishCliResult,
  errorOf,
  hintOf
} from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

const yesJson = ['-y', '--json'] as const

function last({ lines }: PublishCliResult) {
  return lines.at(-1)
}

/** Creates a network with signer `a` and one committed release. Extra flags go to `init`. */
async function setUpRelease(
  folder: string,
  ...flags: readonly string[]
): Promise<{ signers: InProcessSigners; release: string }> {
  const signers = new InProcessSigners(folder)
  await signers.createNetwork(['a'], ...flags)
  signers.writeBuild('build', '1.0.0')
  const release = await signers.propose('a', 'r1')
  await commit(signers, 'r1')
  return { signers, release }
}

/** Signed and committed by `a`. */
async function commit(signers: InProcessSigners, name: string): Promise<void> {
  const answers = await signers.sign(name, 'a')
  await signers.must('a', 'commit', `file:${name}.req`, ...answers, '--alone')
}

test('one key can brake a release once, and a resume lifts the brake', async (t) => {
  const { signers, release } = await setUpRelease(await t.tmp())
  const short = release.slice(0, 8)
  const brake = (...flags: readonly string[]) =>
    signers.run('a', 'brake', short, '--alone', ...flags)

  for (const [args, message] of [
    [[], '--reason is missing'],
    [['--reason', ' '], '--reason is empty'],
    [['--reason', 'x'.repeat(97)], '--reason has 97 bytes, at most 96'],
    [['--reason', 'x', '--for', '25h'], 'a brake lasts 1m to 24h, not 90000 s'],
    [['--reason', 'x', '--for', '5s'], 'a brake lasts 1m to 24h, not 5 s'],
    [['--reason', 'x', '--key', 'b'], 'there is no key "b"'],
    [['--reason', 'x', '--reach', '2'], '--alone and --reach are mutually exclusive']
  ] as const) {
    const result = await brake(...args, ...yesJson)
    t.is(result.exit, 2, message)
    t.is(errorOf(result), message)
  }
  const unknown = await signers.run(
    'a',
    'brake',
    'yyyyyyyy',
    '--reason',
    'x',
    '--alone',
    ...yesJson
  )
  t.is(unknown.exit, 2)
  t.is(errorOf(unknown), 'no release "yyyyyyyy" is known')
  const unasked = await brake('--reason', 'x')
  t.is(unasked.exit, 2)
  t.ok(unasked.stderr.includes('error: nothing was signed'), 'confirmation is required')
  const dry = await brake('--reason', 'x', '--dry-run', '--json')
  t.is(dry.exit, 0, 'a dry run needs no passphrase')
  t.is((await signers.run('a', 'resume', short, '--dry-run')).stderr.includes('brake'), false)

  const reason = 'security: keys\u202e in the log'
  const done = await brake('--reason', reason, '--for', '6h', ...yesJson)
  t.is(done.exit, 0, errorOf(done))
  const { data } = last(done)!
  t.alike(
    [data['reason'], data['need'], data['peers'], data['forMs'], data['release']],
    ['security', 1, 0, 21_600_000, release]
  )
  const twice = await brake('--reason', 'again', ...yesJson)
  t.is(twice.exit, 3)
  t.is(last(twice)?.code, 'CONTROL_OUT_OF_BOUNDS')
  t.is(errorOf(twice), `this key already has a brake on release ${short}, for 6 h more`)

  const log = await signers.run('a', 'log')
  t.ok(/brake .* live {2,}by a +release \w{8} {2}security: "keys\\u\{202e\} in/.test(log.stdout))
  const shown = await signers.run('a', 'show', String(data['brake']).slice(0, 8), '--json')
  t.alike([shown.lines[0]?.tag, shown.lines[0]?.data['standing']], ['act', 'live'])

  const listed = await signers.run('a', 'resume', short, '-o', 'file:resume.req')
  t.is(listed.exit, 2)
  t.ok(listed.stderr.includes('error: no block was selected'), 'each lift needs confirmation')
  t.ok(/in force: \w{8} {2}brake by a {2}"security: keys\\u\{202e\}/.test(listed.stderr))
  const unknownLift = await signers.run('a', 'resume', short, '--lift', 'yyyyyyyy')
  t.is(errorOf(unknownLift), 'no active block "yyyyyyyy" is known')
  const lift = ['--lift', String(data['brake']).slice(0, 8), '-o', 'file:resume.req']
  const resumed = await signers.must('a', 'resume', short, ...lift)
  t.alike([resumed['number'], resumed['lifts']], [1, [data['brake']]])
  await commit(signers, 'resume')
  t.ok(/brake .* lifted/.test((await signers.run('a', 'log')).stdout))
  const after = await signers.must('a', 'resume', short, '-o', 'file:again.req')
  t.alike([after['number'], after['lifts']], [2, []], 'the number increases and no brake remains')
})

test('a key without the role, a wrong passphrase and a draft are refused', async (t) => {
  const { signers, release } = await setUpRelease(await t.tmp())
  const short = release.slice(0, 8)
  await signers.must('a', 'keys', 'new', '--label', 'stranger', '-o', 'file:stranger.card')
  const brakeFlags = ['--reason', 'x', '--alone', ...yesJson]
  const unauthorized = await signers.run('a', 'brake', short, '--key', 'stranger', ...brakeFlags)
  t.is(unauthorized.exit, 11)
  t.is(last(unauthorized)?.code, 'BAD_KEY')
  t.is(errorOf(unauthorized), 'key "stranger" may not brake')
  t.ok(hintOf(unauthorized).startsWith('role brake of trust 1 is '))
  const builder = await signers.run(
    'a',
    'attest',
    short,
    '--build',
    'file:build',
    '--alone',
    ...yesJson
  )
  t.is(last(builder)?.code, 'BAD_KEY')
  t.ok(hintOf(builder)?.startsWith('trust 1 has no role build'))
  const beacon = await signers.run('a', 'beacon', 'run', '--key', 'stranger', ...yesJson)
  t.is(errorOf(beacon), 'key "stranger" may not be a beacon')
  t.is(errorOf(await signers.run('a', 'beacon', 'run', ...yesJson)), '--key is missing')

  const draft = await signers.propose('a', 'r2', '--label', '1.0.1')
  const early = await signers.run('a', 'brake', draft.slice(0, 8), ...brakeFlags)
  t.is(errorOf(early), `no release "${draft.slice(0, 8)}" is known`, 'a draft cannot be braked')

  const thief = new InProcessCli(signers.person('a').home, 'pass phrase of z')
  const wrong = await thief.run('brake', short, '--key', 'a', ...brakeFlags)
  t.is(wrong.exit, 30, 'another pass phrase of the same length')
  t.is(errorOf(wrong), 'wrong passphrase for key "a"')
  t.absent((await signers.run('a', 'log')).stdout.includes('brake'))

  const widened = await signers.run('a', 'widen', short, '--to', '2', '--json')
  t.is(widened.exit, 3)
  t.is(last(widened)?.code, 'CONTROL_OUT_OF_BOUNDS')
  t.ok(errorOf(widened).startsWith(`release ${short} rolls out node by node`))
  t.is(
    errorOf(await signers.run('a', 'widen', short, '--to', 'all')),
    '--to must be a stage number, got "all"'
  )
  t.absent(existsSync(`widen-${short}.req`))
})

test('a builder attests a matching tree and disputes a different one', async (t) => {
  const folder = await t.tmp()
  const builder = ['--builder', 'acme=file:a.card', '--attest', '1']
  const { signers, release } = await setUpRelease(folder, ...builder)
  const short = release.slice(0, 8)
  const attest = (build: string, ...flags: readonly string[]) =>
    signers.run('a', 'attest', short, '--alone', '--build', build, ...flags, ...yesJson)

  signers.writeBuild('mine', '1.0.0')
  signers.writeBuild('other', '1.0.0')
  writeFileSync(signers.file('other/main.js'), 'process.exit(1)\n')
  const differs = await attest('file:other')
  t.is(differs.exit, 15)
  t.is(last(differs)?.code, 'BUILD_MISMATCH')
  t.ok(
    /^digest of \S+ is \w{52}, the release has \w{52}$/.test(errorOf(differs)),
    'both full digests'
  )
  t.is((await signers.run('a', 'log')).stdout.includes('attest'), false, 'nothing was published')
  const idle = await attest('file:mine', '--dispute')
  t.is(errorOf(idle), `the digest of ${signers.file('mine')} matches the release`)
  t.is((await attest('file:nowhere')).exit, 2)
  const windows = await attest('file:mine', '--platform', 'win32-x64')
  t.is(errorOf(windows), `release ${short} has no build for win32-x64`)
  const nothing = await signers.run('a', 'attest', short, ...yesJson)
  t.is(errorOf(nothing), '--build is missing')

  const equal = await attest('file:mine')
  t.is(equal.exit, 0, errorOf(equal))
  const { data } = last(equal)!
  t.alike([data['equal'], data['organisation'], data['feeds']], [true, 'acme', 1])
  t.ok(/attest .* equal/.test((await signers.run('a', 'log')).stdout))
  // Lost evidence is restored from the feed.
  rmSync(`${signers.person('a').home}/evidence`)
  t.absent((await signers.run('a', 'log')).stdout.includes('attest'))
  const watchArgs = ['watch', '--once', '--bootstrap', 'none', '--timeout', '1s', '--json']
  const seen = await signers.run('a', ...watchArgs)
  const row = seen.lines.find(({ tag }) => tag === 'rollout')
  t.alike(row?.data['attested'], { need: 1, organisations: ['acme'], disputes: [] })
  t.ok((await signers.run('a', 'log')).stdout.includes('attest'))

  const disputed = await attest('file:other', '--dispute')
  t.is(disputed.exit, 0, errorOf(disputed))
  const id = String(last(disputed)?.data['attest'])
  t.ok(/attest .* DISPUTE/.test((await signers.run('a', 'log')).stdout))
  const watched = await signers.run('a', ...watchArgs.slice(0, -1))
  t.ok(watched.stdout.includes(`DISPUTE   ${id.slice(0, 8)} of acme (a)`), watched.stdout)
  t.ok(watched.stdout.includes('freshness none: no beacon, trust expires in 364 days'))
  const lift = ['--lift', id.slice(0, 8), '-o', 'file:up.req']
  t.alike((await signers.must('a', 'resume', short, ...lift))['lifts'], [id], 'a resume names it')
})

test('an invite can be revoked entirely or by slot', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'])
  await signers.must('a', 'invite', '--slots', '3', '-o', 'file:demo.invite')
  const revoke = (...args: readonly string[]) => signers.run('a', 'revoke', ...args, ...yesJson)
  for (const [args, message] of [
    [['file:demo.invite:3', '--alone'], 'slot 3 is outside the invite, which has 3'],
    [['file:demo.invite:70000', '--alone'], 'invalid slot 70000'],
    [['file:gone.invite', '--alone'], `there is no file ${signers.file('gone.invite')}`],
    [['yyyyyyyy', '--alone'], 'no locally issued invite "yyyyyyyy" is known'],
    [['file:demo.invite', '--alone', '--seeds', '1'], '--alone and --seeds are mutually exclusive']
  ] as const) {
    const result = await revoke(...args)
    t.is(result.exit, 2, args[0])
    t.is(errorOf(result), message)
  }
  t.is((await revoke('file:demo.invite:1', '--dry-run')).exit, 0)
  t.is((await signers.run('a', 'log')).stdout.includes('revoke'), false)
  const slot = await revoke('file:demo.invite:2', 'file:demo.invite:1', '--alone')
  t.is(slot.exit, 0, errorOf(slot))
  t.ok(/revoke .* admitted/.test((await signers.run('a', 'log')).stdout))
  const again = await revoke('file:demo.invite:1', '--alone')
  t.is(again.exit, 4)
  t.is(last(again)?.code, 'NOTHING_TO_DO')
  const [first] = (last(slot)?.data['revoked'] ?? []) as readonly { invite: string }[]
  const invite = String(first?.invite)
  const whole = await revoke(invite.slice(0, 6), '--alone')
  t.is(whole.exit, 0, 'a key prefix works without the file')
  t.is((await revoke('file:demo.invite:0', '--alone')).exit, 4, 'every slot is already revoked')
  const mixed = await revoke('file:a.card', '--alone')
  t.is(last(mixed)?.code, 'WRONG_TYPE', 'a card is not an invite')
})

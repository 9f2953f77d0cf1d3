// Tests signing with keys held by an external program or ssh-agent.
import test from 'brittle'
import { skipTest } from '../../../support/skip.ts'
import { spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { generateKeyPairSync, type KeyObject } from 'node:crypto'
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import {
  InProcessSigners,
  useFastKeyDerivation,
  errorOf,
  hintOf
} from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

interface Token {
  /** The `--sign-with` value. */
  readonly command: string
  /** The public key in z32. */
  readonly key: string
}

/** A program that signs its stdin. The second argument selects a failure mode. */
const program = `
import { createPrivateKey, sign } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
const [file, how = 'well'] = process.argv.slice(2)
const message = readFileSync(0)
const key = createPrivateKey({ key: readFileSync(file), format: 'der', type: 'pkcs8' })
const signature = sign(null, message, key)
if (how === 'refuse') { process.stderr.write('token: wrong PIN\\n'); process.exit(7) }
if (how === 'hex') process.stdout.write(signature.toString('hex'))
else if (how === 'hang') setInterval(() => {}, 1000)
else if (how === 'other') process.stdout.write(sign(null, Buffer.from('other'), key))
else if (how === 'keep') { writeFileSync(file + '.seen', message); process.stdout.write(signature) }
else process.stdout.write(signature)
`

function newToken(signers: InProcessSigners, name: string): Token {
  const { privateKey, publicKey } = generateKeyPairSync('ed25519')
  const script = signers.file('my token.mjs')
  writeFileSync(script, program)
  writeFileSync(signers.file(name), privateKey.export({ format: 'der', type: 'pkcs8' }))
  return {
    command: `${process.execPath} '${script}' ${signers.file(name)}`,
    key: toZ32(rawPublicKey(publicKey))
  }
}

function rawPublicKey(key: KeyObject): Uint8Array {
  return new Uint8Array(key.export({ format: 'der', type: 'spki' }).subarray(-32))
}

test('an external program signs the exact request bytes, and no seed is stored', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  const token = newToken(signers, 'token')
  const newKeyArgs = [
    'keys',
    'new',
    '--label',
    'h',
    '--sign-with',
    token.command,
    '--public',
    token.key
  ]
  const info = await signers.must('h', ...newKeyArgs, '-o', 'file:h.card')
  t.is(info['elsewhere'], true)
  t.is(info['key'], token.key)
  const file = signers.file('home-h/keys/h.key')
  t.is(statSync(file).mode & 0o777, 0o600)
  const listed = await signers.run('h', 'keys', 'list')
  t.ok(/^h {2}key \w{8} {2}feed \w{8} {2}external signer\n$/.test(listed.stdout))

  await signers.newKeys('a')
  const cards = ['--card', 'file:a.card', '--card', 'file:h.card', '--draw', 'file:h.card']
  const init = ['init', '--name', 'demo', ...cards, '--open', '-o', 'file:t1.req']
  await signers.must('a', ...init)
  const plain = await signers.run('h', 'sign', 'file:t1.req', '-y')
  t.is(plain.exit, 2)
  t.is(errorOf(plain), 'key "h" is external: its file has no seed')
  t.ok(hintOf(plain).includes('--sign-with'))

  const recording = ['--sign-with', `${token.command} keep`]
  await signers.must('h', 'sign', 'file:t1.req', ...recording, '-o', 'file:t1.h.sig')
  const seen = readFileSync(signers.file('token.seen'))
  t.is(
    seen.subarray(0, 19).toString(),
    'upswell/statement/1',
    'it receives the statement, not a hash'
  )
  const answers = ['file:t1.h.sig', ...(await signers.sign('t1', 'a'))]
  const committed = await signers.run('a', 'commit', 'file:t1.req', ...answers, '-y')
  t.is(committed.exit, 0, errorOf(committed))

  signers.writeBuild('build', '1.0.0')
  const release = await signers.propose('a', 'r1', '--draw', 'h')
  const signed = await signers.run(
    'h',
    'sign',
    'file:r1.req',
    ...recording,
    '-y',
    '-o',
    'file:r1.h.sig'
  )
  t.is(signed.exit, 0, errorOf(signed))
  const verified = await signers.run(
    'a',
    'verify',
    'file:r1.req',
    'file:r1.h.sig',
    ...(await signers.sign('r1', 'a'))
  )
  t.is(verified.exit, 0, 'a draw signer with an external key supplies its value')

  const r1 = ['file:r1.req', 'file:r1.h.sig', 'file:r1.a.sig']
  await signers.must('a', 'commit', ...r1, '--alone')
  // h joins by committing the same files, then brakes with the external key.
  await signers.must('h', 'commit', 'file:t1.req', ...answers)
  await signers.must('h', 'pack', 'file:build', '-o', 'file:h.pack')
  await signers.must('h', 'commit', ...r1, '--alone')
  const brake = ['brake', release.slice(0, 8), '--reason', 'look', '--alone', '-y']
  const braked = await signers.run('h', ...brake, '--sign-with', token.command)
  t.is(braked.exit, 0, errorOf(braked))
})

test('an external root key removes an enroller, whatever other keys its home has', async (t) => {
  for (const isExternal of [false, true]) {
    const signers = new InProcessSigners(await t.tmp())
    const must = (line: string, ...rest: string[]) => signers.must('h', ...line.split(' '), ...rest)
    const tokens = new Map([['r', newToken(signers, 'r')]])
    if (isExternal) tokens.set('stays', newToken(signers, 'stays'))
    const signWith = (label: string) =>
      tokens.has(label) ? ['--sign-with', tokens.get(label)!.command] : []
    const labels = ['r', 'leaves', 'stays']
    for (const label of labels) {
      const key = tokens.has(label) ? ['--public', tokens.get(label)!.key] : []
      await must(`keys new --label ${label} -o file:${label}.card`, ...key, ...signWith(label))
    }
    const enrollers = '--enroller file:leaves.card --enroller file:stays.card'
    await must(`init --name demo --card file:r.card ${enrollers} -o file:t1.req`)
    for (const label of labels)
      await must(`sign file:t1.req --key ${label} -o file:${label}.sig`, ...signWith(label))
    await must('commit file:t1.req', ...labels.map((label) => `file:${label}.sig`))
    await must('invite --slots 8 -o file:web.invite --key stays', ...signWith('stays'))
    await must('revoke file:web.invite:3 --key leaves --alone')

    const removal = 'trust propose --drop enrol=leaves -o file:t2.req --alone -y'.split(' ')
    const { exit, stderr } = await signers.run('h', ...removal, ...signWith('r'))
    t.is(exit, 0, stderr)
  }
})

test('a signing program that fails, hangs or returns bad output is rejected', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.newKeys('a')
  const token = newToken(signers, 'token')
  const newKeyArgs = ['keys', 'new', '--label', 'h', '--public', token.key, '--sign-with']
  const card = ['-o', 'file:h.card']
  const cases: readonly [string, string, number, string][] = [
    ['refuse', 'SIGNER_FAILED', 1, `the signing program ${process.execPath} exited with 7`],
    [
      'hex',
      'SIGNER_FAILED',
      1,
      `the signing program ${process.execPath} printed 128 bytes, need 64`
    ],
    ['other', 'BAD_SIGNATURE', 11, 'the external signer returned an invalid signature for "h"']
  ]
  for (const [mode, code, exit, message] of cases) {
    const result = await signers.run(
      'h',
      ...newKeyArgs,
      `${token.command} ${mode}`,
      ...card,
      '--json'
    )
    t.is(result.exit, exit, mode)
    t.is(result.lines.at(-1)?.code, code)
    t.is(errorOf(result), message)
    t.absent(existsSync(signers.file('home-h/keys/h.key')), 'no partial files remain')
    t.absent(existsSync(signers.file('h.card')))
  }
  const hang = await signers.run(
    'h',
    ...newKeyArgs,
    `${token.command} hang`,
    ...card,
    '--timeout',
    '1s'
  )
  t.is(hang.exit, 75)
  t.ok(errorOf(hang).endsWith('timed out after 1 s'))
  const none = await signers.run('h', ...newKeyArgs, '/no/such/program', ...card)
  t.is(none.exit, 1)
  t.is(errorOf(none), 'the signing program /no/such/program cannot be started: ENOENT')
  const quote = await signers.run('h', ...newKeyArgs, "x 'y", ...card)
  t.is(quote.exit, 2)
  t.is(errorOf(quote), "--sign-with: a quote ' is not closed")
  const lone = await signers.run('h', 'keys', 'new', '--label', 'h', '--public', token.key)
  t.is(errorOf(lone), '--sign-with and --public must be used together')
})

test('the journal also guards external keys, even after a failed signature', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  const token = newToken(signers, 'token')
  const newKeyArgs = [
    'keys',
    'new',
    '--label',
    'h',
    '--sign-with',
    token.command,
    '--public',
    token.key
  ]
  await signers.must('h', ...newKeyArgs, '-o', 'file:h.card')
  const init = ['init', '--name', 'demo', '--card', 'file:h.card', '--open', '-o', 'file:t1.req']
  await signers.must('h', ...init)
  const signWith = ['--sign-with', token.command]
  await signers.must('h', 'sign', 'file:t1.req', ...signWith, '-o', 'file:t1.h.sig')
  await signers.must('h', 'commit', 'file:t1.req', 'file:t1.h.sig')
  signers.writeBuild('build', '1.0.0')
  await signers.propose('h', 'r1')
  await signers.propose('h', 'other', '--label', '1.0.1')
  // The number is journaled before the program fails, as after a crash.
  const failed = await signers.run(
    'h',
    'sign',
    'file:r1.req',
    '--sign-with',
    `${token.command} refuse`,
    '-y'
  )
  t.is(failed.exit, 1)
  t.absent(existsSync(signers.file('r1.h.sig')))
  const other = await signers.run('h', 'sign', 'file:other.req', ...signWith, '-y', '--json')
  t.is(other.lines.at(-1)?.code, 'EQUIVOCATION', 'S98')
  const again = await signers.run('h', 'sign', 'file:r1.req', ...signWith, '-y')
  t.is(again.exit, 0, 'the same statement can be retried')
})

interface AgentProcess {
  readonly socketPath: string
  readonly add: (file: string) => void
}

/** Starts ssh-agent, or returns null if it is not installed. */
async function sshAgent(
  folder: string,
  teardown: (fn: () => void) => void
): Promise<AgentProcess | null> {
  if (spawnSync('ssh-add', ['-L'], { env: { PATH: process.env['PATH'] } }).error !== undefined)
    return null
  const socketPath = join(folder, 'agent')
  const agent: ChildProcess = spawn('ssh-agent', ['-D', '-a', socketPath], { stdio: 'ignore' })
  teardown(() => agent.kill())
  const failed = new Promise<never>((_, reject) => agent.once('error', reject))
  const add = (file: string): void => {
    spawnSync('ssh-add', ['-q', file], { env: { ...process.env, SSH_AUTH_SOCK: socketPath } })
  }
  const listening = async (): Promise<void> => {
    while (!existsSync(socketPath)) await sleep(20)
  }
  await Promise.race([listening(), failed])
  return { socketPath, add }
}

function sshKey(file: string, kind = 'ed25519'): string {
  spawnSync('ssh-keygen', ['-q', '-t', kind, '-N', '', '-C', 'a comment', '-f', file])
  return file
}

test('an Ed25519 key in ssh-agent can create a card and sign', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  const agent = await sshAgent(signers.folder, (fn) => t.teardown(fn))
  if (agent === null) {
    skipTest(t, 'there is no ssh-agent and ssh-add on this machine')
    return
  }
  const key = sshKey(signers.file('id'))
  signers.person('s', { SSH_AUTH_SOCK: agent.socketPath })
  const newKeyArgs = [
    'keys',
    'new',
    '--label',
    's',
    '--sign-with',
    'ssh-agent',
    '-o',
    'file:s.card'
  ]
  const early = await signers.run('s', ...newKeyArgs, '--public', `${key}.pub`)
  t.is(early.exit, 1)
  t.is(errorOf(early), 'ssh-agent does not hold this key; it holds no Ed25519 key')
  agent.add(sshKey(signers.file('rsa'), 'rsa'))
  agent.add(sshKey(signers.file('another')))
  const another = await signers.run('s', ...newKeyArgs, '--public', `${key}.pub`)
  t.is(errorOf(another), 'ssh-agent does not hold this key; it holds 1 other Ed25519 key')
  const rsa = await signers.run('s', ...newKeyArgs, '--public', signers.file('rsa.pub'), '--json')
  t.is(rsa.lines.at(-1)?.code, 'BAD_KEY')
  t.ok(errorOf(rsa).endsWith('holds a key of kind ssh-rsa, need ssh-ed25519'))
  agent.add(key)
  await signers.must('s', ...newKeyArgs, '--public', `${key}.pub`)
  const init = ['init', '--name', 'demo', '--card', 'file:s.card', '--open', '-o', 'file:t1.req']
  await signers.must('s', ...init)
  await signers.must('s', 'sign', 'file:t1.req', '--sign-with', 'ssh-agent', '-o', 'file:t1.s.sig')
  const committed = await signers.run('s', 'commit', 'file:t1.req', 'file:t1.s.sig', '-y')
  t.is(committed.exit, 0, errorOf(committed))

  const signing = ['--sign-with', 'ssh-agent']
  signers.person('p', { SSH_AUTH_SOCK: agent.socketPath })
  await signers.must(
    'p',
    'keys',
    'new',
    '--label',
    'p',
    '--public',
    `${key}.pub`,
    '-o',
    'file:p.card',
    ...signing
  )
  await signers.must('p', 'init', '--name', 'demo', '--solo', '--private', ...signing)
  const { rotated } = await signers.must('p', 'rekey', '--alone', ...signing)
  t.is(rotated, false, 'it also decrypts the key record of a private network')
})

test('a missing or misbehaving ssh-agent is reported', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  const token = newToken(signers, 'token')
  const newKeyArgs = [
    'keys',
    'new',
    '--label',
    's',
    '--sign-with',
    'ssh-agent',
    '--public',
    token.key
  ]
  const unset = await signers.run('s', ...newKeyArgs)
  t.is(errorOf(unset), 'no ssh-agent: SSH_AUTH_SOCK is not set')
  signers.person('gone', { SSH_AUTH_SOCK: signers.file('gone') })
  const gone = await signers.run('gone', ...newKeyArgs)
  t.is(gone.exit, 1)
  t.is(errorOf(gone), `cannot connect to ssh-agent at ${signers.file('gone')}: ENOENT`)

  const answers: readonly [string, string, string][] = [
    ['HTTP/1.1 400 Bad Request\r\n\r\n', '2m', 'invalid ssh-agent response at SSH_AUTH_SOCK'],
    ['\0\0\0\x01\x05', '2m', 'invalid ssh-agent response at SSH_AUTH_SOCK'],
    ['\0\0\0\x05\x0c\xff\xff\xff\xff', '2m', 'invalid ssh-agent response at SSH_AUTH_SOCK'],
    ['\0\0\0\x05', '1s', 'ssh-agent timed out after 1 s']
  ]
  for (const [index, [answer, timeout, message]] of answers.entries()) {
    const path = signers.file(`strange-${index}`)
    const server = createServer((socket) => socket.write(Buffer.from(answer, 'latin1')))
    await new Promise<void>((resolve) => server.listen(path, resolve))
    t.teardown(() => server.close())
    signers.person(`strange-${index}`, { SSH_AUTH_SOCK: path })
    const result = await signers.run(`strange-${index}`, ...newKeyArgs, '--timeout', timeout)
    t.is(errorOf(result), message)
  }
})

// Checks that commands zero their secret buffers, on success and on failure.
import test from 'brittle'
import { closeSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import sodium from 'sodium-native'
import { toHex } from '../../../lib/core/base/bytes.ts'
import {
  InProcessCli,
  InProcessSigners,
  useFastKeyDerivation,
  type PublishCliResult,
  errorOf
} from '../../support/cli/in-process-cli.ts'

interface Secret {
  readonly what: string
  readonly bytes: Uint8Array
}

/** Secret buffers passed to sodium since the last inspection. */
const tracked: Secret[] = []
useFastKeyDerivation()
watchSodium()

function watchSodium(): void {
  const makePair = sodium.crypto_sign_seed_keypair.bind(sodium)
  const deriveKey = sodium.crypto_pwhash_async.bind(sodium)
  const seal = sodium.crypto_aead_xchacha20poly1305_ietf_encrypt.bind(sodium)
  const open = sodium.crypto_aead_xchacha20poly1305_ietf_decrypt.bind(sodium)
  sodium.crypto_sign_seed_keypair = (key, secret, seed) => {
    tracked.push({ what: 'secret key', bytes: secret }, { what: 'seed', bytes: seed })
    makePair(key, secret, seed)
  }
  sodium.crypto_pwhash_async = async (key, passphrase, ...rest) => {
    tracked.push({ what: 'stretched key', bytes: key }, { what: 'pass phrase', bytes: passphrase })
    await deriveKey(key, passphrase, ...rest)
  }
  sodium.crypto_aead_xchacha20poly1305_ietf_encrypt = (out, message, ...rest) => {
    tracked.push({ what: 'sealed secret', bytes: message })
    return seal(out, message, ...rest)
  }
  sodium.crypto_aead_xchacha20poly1305_ietf_decrypt = (out, ...rest) => {
    tracked.push({ what: 'opened secret', bytes: out })
    return open(out, ...rest)
  }
}

/** Returns the tracked buffers that are not zeroed and the number checked, then resets. */
function inspectBuffers(): { readonly left: readonly string[]; readonly looked: number } {
  const all = tracked.splice(0)
  const left = all.filter(({ bytes }) => bytes.some((byte) => byte !== 0))
  return { left: left.map(({ what }) => what), looked: all.length }
}

test('each ceremony step zeroes its secrets', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  const steps: [string, () => Promise<unknown>, number][] = [
    ['keys new', async () => await signers.newKeys('a', 'b'), 12],
    [
      'init',
      async () => {
        const cards = ['--card', 'file:a.card', '--card', 'file:b.card', '--draw', 'file:a.card']
        const init = ['init', '--name', 'demo', ...cards, '--enroller', 'file:a.card']
        await signers.must('a', ...init, '-o', 'file:t1.req')
      },
      0
    ],
    ['sign', async () => await signers.sign('t1', 'a', 'b'), 8],
    [
      'commit',
      async () =>
        await signers.must('a', 'commit', 'file:t1.req', 'file:t1.a.sig', 'file:t1.b.sig'),
      2
    ],
    [
      'propose and sign as a draw signer',
      async () => {
        signers.writeBuild('build', '1.0.0')
        await signers.propose('a', 'r1', '--draw', 'a')
        await signers.sign('r1', 'a')
      },
      4
    ],
    ['invite', async () => await signers.must('a', 'invite', '-o', 'file:x.invite'), 6]
  ]
  for (const [name, step, min] of steps) {
    await step()
    const { left, looked } = inspectBuffers()
    t.alike(left, [], `${name}: all ${looked} buffers are zeroed`)
    t.ok(looked >= min, `${name}: at least ${min} were checked`)
  }
})

test('a failing command zeroes its secrets', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'], '--open')
  inspectBuffers()
  const wrong = new InProcessCli(signers.person('a').home, 'not the pass phrase')
  const args = ['sign', signers.file('t1.req'), '-y', '-o', signers.file('again.sig')]
  const refused = await wrong.run(...args)
  t.is(refused.exit, 30)
  t.is(errorOf(refused), 'wrong passphrase for key "a"')
  const { left, looked } = inspectBuffers()
  t.alike(left, [], 'a wrong passphrase')
  t.ok(looked >= 3)

  // Writing the answer fails after the key is unlocked.
  const nowhere = await signers.run('a', 'sign', 'file:t1.req', '-y', '-o', 'file:none/t1.sig')
  t.not(nowhere.exit, 0)
  t.alike(inspectBuffers().left, [], 'an answer that cannot be written')

  // The journal refuses after the key is unlocked.
  signers.writeBuild('build', '1.0.0')
  await signers.propose('a', 'r1')
  await signers.propose('a', 'r1-again', '--label', '1.0.1')
  await signers.sign('r1', 'a')
  inspectBuffers()
  const twice = await signers.run('a', 'sign', 'file:r1-again.req', '-y')
  t.is(twice.exit, 12)
  const refusedTwice = inspectBuffers()
  t.alike(refusedTwice.left, [], 'a number that was signed before')
  t.ok(refusedTwice.looked >= 4)

  // Writing a key file fails after its secrets are generated.
  const brokenHome = join(signers.folder, 'shut')
  mkdirSync(join(brokenHome, 'keys'), { recursive: true })
  writeFileSync(join(brokenHome, 'feeds'), 'no folder')
  const failed = await new InProcessCli(brokenHome, 'x').run('keys', 'new', '--label', 'x')
  t.not(failed.exit, 0)
  const after = inspectBuffers()
  t.alike(after.left, [], 'a key that could not be written')
  t.ok(after.looked >= 6)
})

test('a passphrase is read only from a descriptor or a terminal', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  const env = { UPSWELL_PASSPHRASE: 'x', PASSPHRASE: 'x' }
  const card = ['-o', signers.file('a.card')]
  const flag = await signers.run('a', 'keys', 'new', '--label', 'a', '--passphrase', 'x', ...card)
  t.is(flag.exit, 2)
  t.is(errorOf(flag), 'unknown flag --passphrase')
  const typed = new InProcessCli(signers.file('home-t'), 'typed', env)
  await typed.must('keys', 'new', '--label', 'a', ...card)
  const other = new InProcessCli(signers.file('home-t'), 'x', env)
  const init = ['init', '--name', 'x', '--solo', '--open', '-y']
  t.is((await other.run(...init)).exit, 30, 'environment variables are ignored')
  t.is((await typed.run(...init)).exit, 0)
  t.ok(typed.typed.length >= 3, 'a new passphrase was prompted for twice')
  t.ok(
    typed.typed.every((chunk) => chunk.every((byte) => byte === 0)),
    'input buffers are zeroed'
  )
  const file = readFileSync(signers.file('home-t/keys/a.key'), 'utf8')
  t.absent(file.includes(toHex(new TextEncoder().encode('typed'))))
})

test('a descriptor supplies one passphrase for all keys, or one line per key', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  const one = new InProcessCli(signers.file('home'), 'of x')
  const two = new InProcessCli(signers.file('home'), 'of y')
  await one.must('keys', 'new', '--label', 'x', '-o', signers.file('x.card'))
  await two.must('keys', 'new', '--label', 'y', '-o', signers.file('y.card'))
  const cards = ['--card', signers.file('x.card'), '--card', signers.file('y.card'), '--open']
  await one.must('init', '--name', 'demo', ...cards, '-o', signers.file('t1.req'))
  const signWith = async (text: string): Promise<PublishCliResult> => {
    writeFileSync(signers.file('secret'), text)
    const fd = openSync(signers.file('secret'), 'r')
    try {
      return await one.run('sign', signers.file('t1.req'), '-y', '--passphrase-fd', String(fd))
    } finally {
      closeSync(fd)
    }
  }
  t.is((await signWith('\ufeffof x\r\nof y\r\n')).exit, 0, 'with a BOM and CRLF')
  t.is((await signWith('of x\n')).exit, 30, 'a single line also applies to y')
  const short = await signWith('of x\n\nof z')
  t.is(errorOf(short), 'wrong passphrase for key "y"')
  const none = await signWith('\n')
  t.ok(errorOf(none).endsWith('has no passphrase for x'))
  t.alike(inspectBuffers().left, [])
})

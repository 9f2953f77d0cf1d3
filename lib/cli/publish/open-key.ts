/** Reads passphrases, and opens signing keys with one or with an external signer. */
import { copy, toText, alloc, equal, type Bytes } from '../../core/base/bytes.ts'
import { OtaError, isOtaError } from '../../core/base/errors.ts'
import { MINUTE } from '../../core/base/units.ts'
import { signWithAgent, readSshPublicKey } from '../../publisher/signer/ssh-agent.ts'
import { splitCommand } from '../../publisher/signer/split-command.ts'
import { signWithCommand } from '../../publisher/signer/command.ts'
import type { PublisherContext } from '../../publisher/context.ts'
import type { KeyInfo } from '../../publisher/keys/key-codec.ts'
import {
  openExternalKey,
  unlockKey,
  type ExternalSigner,
  type SigningKey
} from '../../publisher/keys/key-store.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import type { CommandContext } from '../shared/program.ts'
import { userFileBytesMax } from '../../core/base/limits.ts'
import { boxCostMax, boxMemoryMin } from '../../core/trust/secretbox.ts'
import { parseSize } from '../../core/base/quantities.ts'
import { readDescriptor } from '../../host/system/read-descriptor.ts'

/** Allows time to find a hardware token, enter a PIN and touch it. */
const SIGN_TIMEOUT_MS = 2 * MINUTE
/** The agent service of Windows sets no variable. */
const WINDOWS_AGENT = String.raw`\\.\pipe\openssh-ssh-agent`
/** As with sudo and ssh. */
const TYPED_ATTEMPTS = 3
const PASSPHRASE_BYTES_MAX = 4_096
const BYTE_ORDER_MARK = [0xef, 0xbb, 0xbf]
const LINE_ENDINGS = [0x0a, 0x0d]
const PASSPHRASES_BYTES_MAX = 16_384

/** A key that was opened to decrypt, kept so that signing need not ask for its passphrase again. */
interface EarlyKey {
  key: SigningKey | null
  readonly passphrases: Passphrases
}
const earlyKeys = new WeakMap<CommandContext['flags'], EarlyKey>()

/**
 * Supplies passphrases from the terminal, or from the lines of `--passphrase-fd` in the order keys
 * are opened. A single line applies to every key. Call `wipe` in a `finally`.
 */
export class Passphrases {
  readonly #context: CommandContext
  #lines: Bytes[] | null = null
  /** The keys that were asked for, in order. */
  readonly #labels: string[] = []

  constructor(context: CommandContext) {
    this.#context = context
  }

  /** Returns a copy of the key's passphrase, which the caller must wipe. */
  async of(label: string): Promise<Bytes> {
    const { flags, secret } = this.#context
    const fd = flags.count('passphrase-fd', 0, 1_023)
    if (fd === null) return await secret(`passphrase for ${label}: `, 'passphrase-fd')
    // The descriptor can be read only once.
    const early = earlyKeys.get(flags)?.passphrases ?? this
    if (early !== this) return await early.of(label)
    this.#lines ??= (await readPassphraseLines(fd, PASSPHRASES_BYTES_MAX)).filter(
      ({ length }) => length > 0
    )
    if (!this.#labels.includes(label)) this.#labels.push(label)
    const line = this.#lines[this.#lines.length === 1 ? 0 : this.#labels.indexOf(label)]
    if (line !== undefined) return copy(line)
    throw new OtaError('USAGE', `descriptor ${fd} has no passphrase for ${label}`, {
      hint: 'give one line for all keys, or one line per key in the order they are asked for'
    })
  }

  wipe(): void {
    const early = earlyKeys.get(this.#context.flags)?.passphrases ?? this
    for (const line of early.#lines ?? []) line.fill(0)
  }
}

/** Prompts for a passphrase only if the seed or draw secret is needed. The caller wipes the key. */
export async function openKey(
  context: CommandContext,
  publisher: PublisherContext,
  info: KeyInfo,
  options: { readonly passphrases: Passphrases; readonly draws: boolean }
): Promise<SigningKey> {
  const early = earlyKeys.get(context.flags)
  if (early?.key?.label === info.label && early.key.drawSecret !== null) {
    const { key } = early
    early.key = null
    return key
  }
  const sign = externalSignerFor(context, info.key)
  if (sign === null && info.isExternal) {
    throw new OtaError('USAGE', `key "${info.label}" is external: its file has no seed`, {
      hint: 'give --sign-with ssh-agent, or --sign-with "PROGRAM ARG..."'
    })
  }
  if (sign !== null && !options.draws) {
    return await openExternalKey(publisher, info.label, { sign, passphrase: null })
  }
  for (let left = context.flags.has('passphrase-fd') ? 0 : TYPED_ATTEMPTS - 1; ; left--) {
    const passphrase = await options.passphrases.of(info.label)
    try {
      if (sign === null) return await unlockKey(publisher, info.label, passphrase)
      return await openExternalKey(publisher, info.label, { sign, passphrase })
    } catch (error) {
      // A file that cannot be read has the same code, and a cause.
      if (left === 0 || !isOtaError(error, 'NO_PERMISSION') || error.cause !== undefined)
        throw error
      context.out.warn(`${error.message}; try again`)
    } finally {
      passphrase.fill(0)
    }
  }
}

/** Opens a key once per command, before it signs. The next `openKey` takes it over. */
export async function openKeyEarly(
  context: CommandContext,
  publisher: PublisherContext,
  info: KeyInfo
): Promise<SigningKey> {
  const passphrases = earlyKeys.get(context.flags)?.passphrases ?? new Passphrases(context)
  const key = await openKey(context, publisher, info, { passphrases, draws: false })
  earlyKeys.set(context.flags, { key, passphrases })
  return key
}

/** Returns the `--sign-with` signer, or null. */
export function externalSignerFor(
  { flags, terminal, timeoutMs, signal }: CommandContext,
  key: Bytes
): ExternalSigner | null {
  const arg = flags.text('sign-with')
  if (arg === null) return null
  const limits = { timeoutMs: timeoutMs ?? SIGN_TIMEOUT_MS, signal }
  if (arg !== 'ssh-agent') {
    const argv = splitCommand(arg)
    return (message) => signWithCommand({ argv, ...limits }, message)
  }
  const socketPath =
    terminal.env['SSH_AUTH_SOCK'] || (process.platform === 'win32' ? WINDOWS_AGENT : '')
  if (socketPath === '') {
    throw new OtaError('SIGNER_FAILED', 'no ssh-agent: SSH_AUTH_SOCK is not set', {
      hint: 'start one and add the key: eval "$(ssh-agent)" && ssh-add KEYFILE'
    })
  }
  return (message) => signWithAgent({ socketPath, ...limits }, key, message)
}

/** `--public`: an OpenSSH public key file, or the key itself in z32. */
export async function readPublicKey(publisher: PublisherContext, arg: string): Promise<Bytes> {
  const bytes = await publisher.disk.read(arg, userFileBytesMax)
  if (bytes !== null) return readSshPublicKey(toText(bytes), arg)
  if (/^[a-z0-9]{52}$/.test(arg)) return fromZ32(arg)
  throw new OtaError('USAGE', `--public: ${arg} is neither a file nor a z32 key`, {
    hint: 'pass FILE.pub from ssh-keygen -t ed25519, or the key as 52 z-base-32 characters'
  })
}

/** Reads from `--passphrase-fd` or the terminal, never from arguments or the environment. */
async function askPassphrase(context: CommandContext, question: string): Promise<Bytes> {
  const fd = context.flags.count('passphrase-fd', 0, 1_023)
  if (fd === null) return await context.secret(question, 'passphrase-fd')
  const [first = alloc(0), ...others] = await readPassphraseLines(fd, PASSPHRASE_BYTES_MAX)
  for (const line of others) line.fill(0)
  if (first.byteLength === 0) throw new OtaError('USAGE', 'the passphrase is empty')
  return first
}

/**
 * Reads a descriptor into copied lines, including empty ones, and wipes what it read. Drops a byte
 * order mark, which cannot be typed.
 */
async function readPassphraseLines(fd: number, bytesMax: number): Promise<Bytes[]> {
  const bytes = await readDescriptor(fd, bytesMax)
  const lines: Bytes[] = []
  try {
    if (bytes.includes(0)) {
      throw new OtaError('USAGE', `descriptor ${fd} is not UTF-8`, { hint: 'save it as UTF-8' })
    }
    let start = BYTE_ORDER_MARK.every((byte, at) => bytes[at] === byte) ? BYTE_ORDER_MARK.length : 0
    for (let at = start; at <= bytes.byteLength; at++) {
      if (at < bytes.byteLength && !LINE_ENDINGS.includes(bytes[at] ?? 0)) continue
      lines.push(copy(bytes.subarray(start, at)))
      start = at + 1
    }
    return lines
  } finally {
    bytes.fill(0)
  }
}

/** Parses `--memory`, the key derivation cost in bytes; null selects the default. */
export function keyMemory(context: CommandContext): number | null {
  const text = context.flags.text('memory')
  if (text === null) return null
  const bytes = parseSize(text, '--memory')
  if (bytes >= boxMemoryMin && bytes <= boxCostMax.memory) return bytes
  throw new OtaError('USAGE', `--memory must be 64MiB to 1GiB, got "${text}"`)
}

/** Reads a new passphrase, prompting twice on a terminal. */
export async function newPassphrase(context: CommandContext, label: string): Promise<Bytes> {
  const first = await askPassphrase(context, `new passphrase for ${label}: `)
  if (context.flags.has('passphrase-fd')) return first
  try {
    if (first.byteLength === 0) throw new OtaError('USAGE', 'the passphrase is empty')
    const second = await context.secret('repeat it: ', 'passphrase-fd')
    const isSame = equal(first, second)
    second.fill(0)
    if (!isSame) throw new OtaError('USAGE', 'the two passphrases differ')
    return first
  } catch (error) {
    first.fill(0)
    throw error
  }
}

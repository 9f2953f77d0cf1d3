/** Builds the publisher context and handles input paths, passphrases and output files. */
import { copy, equal, toText, alloc, type Bytes } from '../../core/base/bytes.ts'
import { encodeWhole, type Codec } from '../../core/records/codec/codec.ts'
import { isOtaError, OtaError } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import { readDescriptor } from '../../host/system/read-descriptor.ts'
import type { PublisherContext } from '../../publisher/context.ts'
import { toLine } from '../../core/trust/z32-file.ts'
import { boxCostMax, boxMemoryMin } from '../../core/trust/secretbox.ts'
import type { CommandContext } from '../shared/program.ts'
import { parseSize } from '../../core/base/quantities.ts'
import { openContext } from '../../publisher/open-context.ts'
import { detectEncoding, stripBom } from '../../core/base/user-text.ts'
import { encodeDraftRequest, type Draft } from '../../publisher/drafts/request.ts'
import { userFileBytesMax } from '../../core/base/limits.ts'

const PASSPHRASE_BYTES_MAX = 4_096
const LINE_ENDINGS = [0x0a, 0x0d]
const STDIN_BYTES_MAX = 256 * 1024

/** Uses the real disk and clock. The path `-` reads standard input. */
export function createPublisherContext(context: CommandContext): PublisherContext {
  const publisher = openContext(context.home, context.terminal.env)
  const { disk } = publisher
  const withStdin: Disk = {
    ...disk,
    read: async (path, bytesMax) =>
      path === '-' ? await readDescriptor(0, STDIN_BYTES_MAX) : await disk.read(path, bytesMax)
  }
  return { ...publisher, disk: withStdin }
}

/** Lets a command that has the signing flags decrypt private releases, if it needs to. */
export function withReader(context: CommandContext, publisher: PublisherContext): PublisherContext {
  return {
    ...publisher,
    openReader: async (trust) =>
      (await import('./open-reader.ts')).openReaderKey(context, publisher, trust)
  }
}

/** Throws `USAGE` if a statement could not hold the text that the user gave. */
export function checkText(flag: string, codec: Codec<string>, value: string | null): void {
  try {
    if (value !== null) encodeWhole(codec, value, flag)
  } catch (cause) {
    throw isOtaError(cause) ? new OtaError('USAGE', cause.message, { cause }) : cause
  }
}

/** Reads from `--passphrase-fd` or the terminal, never from arguments or the environment. */
async function askPassphrase(context: CommandContext, question: string): Promise<Bytes> {
  const fd = context.flags.count('passphrase-fd', 0, 1_023)
  if (fd === null) return await context.secret(question, 'passphrase-fd')
  const [first = alloc(0), ...others] = await readPassphraseLines(fd)
  for (const line of others) line.fill(0)
  if (first.byteLength === 0) throw new OtaError('USAGE', 'the passphrase is empty')
  return first
}

/**
 * Reads a descriptor into copied lines, including empty ones, and wipes what it read. Drops a byte
 * order mark, which cannot be typed.
 */
export async function readPassphraseLines(
  fd: number,
  bytesMax = PASSPHRASE_BYTES_MAX
): Promise<Bytes[]> {
  const bytes = await readDescriptor(fd, bytesMax)
  const lines: Bytes[] = []
  try {
    if (detectEncoding(bytes) !== 'utf-8') {
      throw new OtaError('USAGE', `descriptor ${fd} has UTF-16`, { hint: 'save it as UTF-8' })
    }
    let start = bytes.byteLength - stripBom(bytes).byteLength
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

/** Writes a command's output file; `-` is standard output. */
export async function writeOutputFile(
  context: CommandContext,
  publisher: PublisherContext,
  { path, bytes }: { readonly path: string; readonly bytes: Bytes }
): Promise<void> {
  if (context.dryRun) return
  if (path !== '-') {
    await publisher.disk.writeDurable(path, bytes)
    await publisher.disk.chmod(path, 0o644)
    return
  }
  if (context.out.options.json) {
    throw new OtaError('USAGE', '-o - and --json cannot both write to stdout', {
      hint: 'name a file with -o'
    })
  }
  context.terminal.stdout.write(toText(bytes))
}

/** Writes an output file as one line of z32. */
export async function writeLine(
  context: CommandContext,
  publisher: PublisherContext,
  { path, bytes }: { readonly path: string; readonly bytes: Bytes }
): Promise<void> {
  await writeOutputFile(context, publisher, { path, bytes: toLine(bytes) })
}

/** Writes a draft's signing request, with the signatures that it has so far. */
export async function writeRequest(
  context: CommandContext,
  publisher: PublisherContext,
  path: string,
  draft: Draft
): Promise<void> {
  await writeLine(context, publisher, { path, bytes: encodeDraftRequest(draft) })
}

/** Throws `USAGE` if the file is missing. */
export async function readUserFile({ disk }: PublisherContext, path: string): Promise<Bytes> {
  const bytes = await disk.read(path, userFileBytesMax)
  if (bytes === null) throw new OtaError('USAGE', `file not found: ${path}`)
  return bytes
}

/** Returns `wrote FILE`, or `would write FILE` in a dry run. */
export function wroteMessage(context: CommandContext, path: string): string {
  return context.dryRun ? `would write ${path}` : `wrote ${path}`
}

/** Builds the publisher context and handles input paths and output files. */
import { toText, type Bytes } from '../../core/base/bytes.ts'
import { encodeWhole, type Codec } from '../../core/records/codec/codec.ts'
import { isOtaError, OtaError } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import { readDescriptor } from '../../host/system/read-descriptor.ts'
import type { PublisherContext } from '../../publisher/context.ts'
import { toLine } from '../../core/trust/z32-file.ts'
import type { CommandContext } from '../shared/program.ts'
import { openContext } from '../../publisher/open-context.ts'
import { encodeDraftRequest, type Draft } from '../../publisher/drafts/request.ts'
import { userFileBytesMax } from '../../core/base/limits.ts'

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

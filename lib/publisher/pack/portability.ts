/** Advice for a folder that is packed on one system and runs on another. */
import { escapeText } from '../../core/base/format-text.ts'
import { shellQuote } from '../../core/base/shell.ts'
import type { Manifest } from '../../core/artifact/manifest.ts'
import { toText } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'

/** Linux reads no more of a script's first line. */
const firstLineBytes = 256
/** `env -S` treats the carriage return as white space. */
const brokenFirstLine = /^#!(?!\S*env -S)[^\n]*\r\n/

/** How to make a file of the tree executable. */
export async function executableHint(disk: Disk, folder: string, path: string): Promise<string> {
  const isListed = disk.isWindows === true || (await disk.stat(`${folder}/.otaexec`)) !== null
  return isListed
    ? `list ${path}, and every other executable file, in .otaexec`
    : `run chmod +x ${shellQuote(path)} in the build folder`
}

/** Appended to the hint for a build that does not match a release. */
export function mismatchNote(disk: Disk): string {
  return disk.isWindows === true
    ? '. On Windows, check line endings, and that .otaexec lists the executable files'
    : ''
}

/** Null unless the default platform, that of this machine, is one on which no node can run. */
export function defaultPlatformWarning(platform: string): string | null {
  if (platform === 'any' || platform.startsWith('linux-')) return null
  return `packing for ${platform}, which ota-node cannot install: for Linux nodes, pass --platform linux-x64, linux-arm64 or any`
}

/** Throws `BAD_TREE` if the start program is a script that Linux cannot start. */
export async function checkLineEndings(
  disk: Disk,
  { folder, platform }: { readonly folder: string; readonly platform: string },
  { start, manifest }: Pick<OtaJson, 'start'> & { readonly manifest: Manifest }
): Promise<void> {
  const [program = ''] = start
  if (platform.startsWith('win32-') || !program.includes('/')) return
  const path = program.replace(/^(?:\.\/)+/, '')
  if (!manifest.entries.some((entry) => entry.tag === 'file' && entry.path === path)) return
  if (!brokenFirstLine.test(toText(await disk.readAt(`${folder}/${path}`, 0, firstLineBytes))))
    return
  throw new OtaError('BAD_TREE', `${escapeText(path)} has Windows line endings and cannot start`, {
    hint: 'save it with LF line endings; in git, set "eol=lf" for it in .gitattributes',
    facts: { path }
  })
}

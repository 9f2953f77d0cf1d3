/** Finds native code that cannot run on the platform that a tree was packed for. */
import { posix } from 'node:path'
import {
  binaryHeaderBytes,
  binaryTarget,
  runsOn,
  type BinaryTarget
} from '../../artifact/binary-format.ts'
import type { Manifest, TreeEntry } from '../../artifact/manifest.ts'
import { hashFile } from '../../artifact/scan.ts'
import { equal } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { escapeText } from '../../base/format-text.ts'
import type { Disk } from '../../base/ports.ts'
import { anyPlatform } from '../../records/authority/platforms.ts'
import { isDataRelease } from '../../records/ota-json/data-release.ts'
import { hookCommands } from '../../records/ota-json/hook-commands.ts'
import type { OtaJson } from '../../records/ota-json/types.ts'
import type { PublisherContext } from '../context.ts'
import { cachedManifest, checkIfImage, packedFolder, type PackFile } from '../pack.ts'
import { thisPlatform } from '../platform.ts'

type FileEntry = Extract<TreeEntry, { tag: 'file' }>

interface Binary {
  readonly file: FileEntry
  readonly target: BinaryTarget
}

const libraryName = /\.(?:node|so(?:\.\d+)*)$/
const namesPlatform =
  /(?:^|[^a-z])(?:arm|aarch64|x64|x86|amd64|darwin|mac|osx|ppc|s390|riscv|mips|loong|ia32|i[36]86)/i
const maxLinkDepth = 8

/** Throws `BAD_TREE` for a foreign binary. Files that have changed since packing are not judged. */
export async function refuseForeignBinary(
  publisher: PublisherContext,
  { file, otaJson }: { readonly file: PackFile; readonly otaJson: OtaJson }
): Promise<void> {
  const { disk } = publisher
  const { platform, treeDigest } = file.artifact
  const manifest = await cachedManifest(publisher, treeDigest)
  if (manifest === null) return
  const isPresent = (await disk.stat(file.folder)) !== null
  const folder = isPresent ? file.folder : await packedFolder(publisher, treeDigest)
  if (folder !== null) await refuseForeignInFolder(disk, { folder, platform, manifest, otaJson })
}

interface PackedFolder {
  readonly folder: string
  readonly platform: string
  readonly manifest: Manifest
  readonly otaJson: OtaJson
}

async function refuseForeignInFolder(disk: Disk, tree: PackedFolder): Promise<void> {
  const { folder, platform, manifest, otaJson } = tree
  // An image declares its platform, and may hold emulators and cross compilers.
  const image = await checkIfImage(disk, folder, tree)
  const programs = image === null ? programPaths(otaJson, manifest) : new Set([image.program ?? ''])
  const hasProgram = !isDataRelease(otaJson) && image === null
  const binaries: Binary[] = []
  for (const file of manifest.entries) {
    if (file.tag !== 'file') continue
    if (!programs.has(file.path) && !(hasProgram && mayBeNative(file))) continue
    if ((await disk.stat(`${folder}/${file.path}`))?.size !== file.size) continue
    const target = binaryTarget(await disk.readAt(`${folder}/${file.path}`, 0, binaryHeaderBytes))
    if (target !== null) binaries.push({ file, target })
  }
  const found = findForeign(
    binaries,
    programs,
    platform === anyPlatform ? linuxPlatform() : platform
  )
  if (found === undefined) return
  const { path, size, hash } = found.file
  if (!equal(await hashFile(disk, `${folder}/${path}`, size), hash)) return
  const { os, cpu } = found.target
  const built = cpu === null ? os : `${os}-${cpu}`
  const other =
    os === 'linux' && image === null ? `pass --platform ${built} if the nodes have that CPU, ` : ''
  throw new OtaError(
    'BAD_TREE',
    `${escapeText(path)} is built for ${built}, but the release is for ${platform}`,
    {
      hint: `build it for the nodes' platform, ${other}or pass --force if they never run it`,
      facts: { path, have: built, need: platform }
    }
  )
}

const linuxPlatform = (): string => thisPlatform().replace(/^[^-]+/, 'linux')

/**
 * A program in `ota.json` must run. Packages often bundle other binaries for several platforms, so
 * those count only if the tree has no counterpart for this one.
 */
function findForeign(
  binaries: readonly Binary[],
  programs: ReadonlySet<string>,
  platform: string
): Binary | undefined {
  const native = binaries.filter(({ target }) => runsOn(target, platform))
  const foreign = binaries.filter(({ target }) => !runsOn(target, platform))
  const nativeNames = new Set(native.map(({ file }) => posix.basename(file.path)))
  const isNeeded = ({ file: { path }, target }: Binary): boolean => {
    const name = posix.basename(path)
    // Helper programs for macOS and Windows, and fsevents, are used only there.
    if (target.os !== 'linux' && (!libraryName.test(name) || name === 'fsevents.node')) return false
    if (target.os === 'win32') return false
    return namesPlatform.test(path) ? native.length === 0 : !nativeNames.has(name)
  }
  return foreign.find(({ file }) => programs.has(file.path)) ?? foreign.find(isNeeded)
}

function mayBeNative({ path, exec }: FileEntry): boolean {
  return libraryName.test(path) || (exec && !/\.(?!bin$)[a-z]{1,5}$/i.test(path))
}

/** The files of the tree that `ota.json` executes, with links followed. */
function programPaths(otaJson: OtaJson, { entries }: Manifest): ReadonlySet<string> {
  const links = entries.filter((entry) => entry.tag === 'link')
  const resolve = (path: string, depth: number): string => {
    const link = links.find((entry) => `${path}/`.startsWith(`${entry.path}/`))
    if (link === undefined || depth === maxLinkDepth) return path
    const rest = path.slice(link.path.length)
    return resolve(posix.join(posix.dirname(link.path), link.target + rest), depth + 1)
  }
  const commands = [otaJson.start, ...hookCommands(otaJson).map(({ run }) => run)]
  const paths = commands.map(([program = '']) => program).filter((path) => path.includes('/'))
  return new Set(paths.map((path) => resolve(posix.normalize(path.replace('{tree}', '.')), 0)))
}

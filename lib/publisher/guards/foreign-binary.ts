/** Finds native code that cannot run on the platform that a tree was packed for. */
import { posix } from 'node:path'
import {
  binaryHeaderBytes,
  binaryTarget,
  runsOn,
  type BinaryTarget
} from '../../core/artifact/binary-format.ts'
import type { Manifest, TreeEntry } from '../../core/artifact/manifest.ts'
import { hashFile } from '../../core/artifact/scan.ts'
import { equal } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import type { Disk } from '../../core/base/ports.ts'
import { anyPlatform } from '../../core/records/authority/platforms.ts'
import { isDataRelease } from '../../core/records/ota-json/data-release.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import type { PublisherContext } from '../context.ts'
import { cachedManifest, checkIfImage, packedFolder, type PackFile } from '../pack.ts'
import { thisPlatform } from '../platform.ts'
import { findCalls, programPaths } from './run-files.ts'

type FileEntry = Extract<TreeEntry, { tag: 'file' }>

interface Binary {
  readonly file: FileEntry
  readonly target: BinaryTarget
}

const libraryName = /\.(?:node|so(?:\.\d+)*)$/
const namesPlatform =
  /(?:^|[^a-z])(?:arm|aarch64|x64|x86|amd64|darwin|mac|osx|ppc|s390|riscv|mips|loong|ia32|i[36]86)/i
/** An addon or extension module, which its package loads. */
const installedLibrary =
  /(?:^|\/)(?:node_modules|(?:site|dist)-packages|build\/Release|prebuilds)\/.*\.(?:node|so)$|\.(?:cpython-[^/]+|abi3)\.so$/

/**
 * Throws `BAD_TREE` for a foreign binary that the release runs. Files that have changed since
 * packing are not judged.
 */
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
  if (folder === null) return
  const tree = { folder, platform, manifest, otaJson }
  // An image declares its platform, and may hold emulators and cross compilers.
  const image = await checkIfImage(disk, folder, tree)
  const { run } = await findForeign(disk, tree, image === null ? null : (image.program ?? ''))
  if (run === undefined) return
  const { path, size, hash } = run.file
  if (!equal(await hashFile(disk, `${folder}/${path}`, size), hash)) return
  const built = nameOf(run.target)
  const isLinux = run.target.os === 'linux' && image === null
  const other = isLinux ? `pass --platform ${built} if the nodes have that CPU, ` : ''
  throw new OtaError('BAD_TREE', describe(run, platform), {
    hint: `build it for the nodes' platform, ${other}or pass --force if they never run it`,
    facts: { path, have: built, need: platform }
  })
}

/** About the foreign binaries that nothing is known to run, in a tree that is not an image. */
export async function foreignBinaryWarning(disk: Disk, tree: PackedFolder): Promise<string | null> {
  const [first, ...others] = (await findForeign(disk, tree, null)).others
  if (first === undefined) return null
  const more = others.length === 0 ? '' : ` (and ${others.length} more)`
  return `${describe(first, tree.platform)}${more}: nodes cannot run it`
}

interface PackedFolder {
  readonly folder: string
  readonly platform: string
  readonly manifest: Manifest
  readonly otaJson: OtaJson
}

function describe({ file, target }: Binary, platform: string): string {
  return `${escapeText(file.path)} is built for ${nameOf(target)}, but the release is for ${platform}`
}

function nameOf({ os, cpu }: BinaryTarget): string {
  return cpu === null ? os : `${os}-${cpu}`
}

async function findForeign(
  disk: Disk,
  tree: PackedFolder,
  imageProgram: string | null
): Promise<{ readonly run: Binary | undefined; readonly others: readonly Binary[] }> {
  const { folder, manifest, otaJson } = tree
  const programs = imageProgram === null ? programPaths(otaJson, manifest) : new Set([imageProgram])
  const hasProgram = !isDataRelease(otaJson) && imageProgram === null
  const binaries: Binary[] = []
  for (const file of manifest.entries) {
    if (file.tag !== 'file') continue
    if (!programs.has(file.path) && !(hasProgram && mayBeNative(file))) continue
    if ((await disk.stat(`${folder}/${file.path}`))?.size !== file.size) continue
    const target = binaryTarget(await disk.readAt(`${folder}/${file.path}`, 0, binaryHeaderBytes))
    if (target !== null) binaries.push({ file, target })
  }
  const platform = tree.platform === anyPlatform ? linuxPlatform() : tree.platform
  const program = binaries.find(
    ({ file, target }) => programs.has(file.path) && !runsOn(target, platform)
  )
  const lone = withoutCounterpart(binaries, platform).filter((binary) => binary !== program)
  const isCalled = lone.length === 0 ? () => false : await findCalls(disk, tree)
  const isRun = ({ file: { path } }: Binary): boolean =>
    installedLibrary.test(path) || isCalled(path)
  return { run: program ?? lone.find(isRun), others: lone.filter((binary) => !isRun(binary)) }
}

const linuxPlatform = (): string => thisPlatform().replace(/^[^-]+/, 'linux')

/** Packages often bundle binaries for several platforms, which is fine if this one is among them. */
function withoutCounterpart(binaries: readonly Binary[], platform: string): readonly Binary[] {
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
  return foreign.filter(isNeeded)
}

function mayBeNative({ path, exec }: FileEntry): boolean {
  return libraryName.test(path) || (exec && !/\.(?!bin$)[a-z]{1,5}$/i.test(path))
}

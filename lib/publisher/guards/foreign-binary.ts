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
import type { OtaJson, Argv } from '../../core/records/ota-json/types.ts'
import { KIB } from '../../core/base/units.ts'
import { hookCommands } from '../../core/records/ota-json/hook-commands.ts'
import type { PublisherContext } from '../context.ts'
import { cachedManifest, checkIfImage, packedFolder, type PackFile } from '../pack/pack.ts'
import { thisPlatform } from '../pack/platform.ts'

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

const maxLinkDepth = 8
const scriptBytesMax = 256 * KIB
const shellName = /(?:^|\/)(?:ba|da|a|z)?sh$/
const shellScript = /^#!.*\b(?:ba|da|a|z)?sh\b/
/** Words that may precede the program in a shell command. */
const commandPrefix =
  /^(?:exec|env|nohup|nice|setsid|tini|dumb-init|if|then|else|do|-.*|\d+|\w+=.*)$/
/** The first string in the first argument of a JavaScript or Python call that runs or loads a file. */
const call =
  /\b(?:require|dlopen|spawn(?:Sync)?|exec(?:File)?(?:Sync)?|execv|Popen|subprocess\.\w+|CDLL)\(\s*(?:\[|[\w.]*(?:join|resolve)\([^'"`\n]*)?['"`]([^'"`\s]+)/g

function commandsOf(otaJson: OtaJson): readonly Argv[] {
  return [otaJson.start, ...hookCommands(otaJson).map(({ run }) => run)]
}

/** The files that `ota.json` names as programs, with links followed. */
function programPaths(otaJson: OtaJson, manifest: Manifest): ReadonlySet<string> {
  const programs = commandsOf(otaJson).map(([program = '']) => program)
  return new Set(programs.filter((path) => path.includes('/')).map(pathResolver(manifest)))
}

/**
 * Returns a test for the files that the commands call through a wrapper, a shell or a script. It
 * recognises only paths that are written out.
 */
async function findCalls(disk: Disk, tree: PackedFolder): Promise<(path: string) => boolean> {
  const { folder, manifest, otaJson } = tree
  const resolve = pathResolver(manifest)
  const files = new Set(manifest.entries.flatMap(({ tag, path }) => (tag === 'file' ? [path] : [])))
  const called = new Set<string>()
  const scripts = new Set<string>()
  const addCommand = (words: readonly string[], from: string): void => {
    const [program = '', ...args] = words.slice(
      words.findIndex((word) => !commandPrefix.test(word))
    )
    const paths = (word: string): string[] => [word, `${from}/${word}`].map(resolve)
    if (program.includes('/')) for (const path of paths(program)) called.add(path)
    for (const path of [program, ...args].flatMap(paths)) if (files.has(path)) scripts.add(path)
  }
  for (const argv of commandsOf(otaJson)) {
    const inline = shellName.test(argv[0] ?? '') ? argv.slice(1).flatMap(shellCommands) : []
    for (const words of [argv, ...inline]) addCommand(words, '.')
  }
  // The loop also visits the scripts that it adds.
  for (const script of scripts) {
    const size = (await disk.stat(`${folder}/${script}`))?.size ?? Infinity
    const bytes = size <= scriptBytesMax ? await disk.read(`${folder}/${script}`) : null
    const text = Buffer.from(bytes ?? []).toString()
    const commands =
      shellScript.test(text) || script.endsWith('.sh')
        ? shellCommands(text)
        : [...text.matchAll(call)].map(([, path = '']) => [`./${path.replace(/^\$\{.*\}/, '')}`])
    for (const words of commands) addCommand(words, posix.dirname(script))
  }
  return (path) => called.has(path)
}

/** The words of each command. Substitutions count as the current folder, which they usually are. */
function shellCommands(script: string): readonly Argv[] {
  const plain = script
    .replaceAll('\\\n', ' ')
    .replaceAll(/(?:^|\s)#.*|["']/gm, '')
    .replaceAll(/\$\([^)\n]*\)|\$\{[^}\n]*\}|\$\w+/g, '.')
  return plain.split(/[\n;&|]/).map((command) => command.trim().split(/\s+/))
}

/** Normalises a path in the tree, and follows its links. */
function pathResolver({ entries }: Manifest): (path: string) => string {
  const links = entries.filter((entry) => entry.tag === 'link')
  const resolve = (path: string, depth: number): string => {
    const link = links.find((entry) => `${path}/`.startsWith(`${entry.path}/`))
    if (link === undefined || depth === maxLinkDepth) return path
    const rest = path.slice(link.path.length)
    return resolve(posix.join(posix.dirname(link.path), link.target + rest), depth + 1)
  }
  return (path) => resolve(posix.normalize(path.replace('{tree}', '.')), 0)
}

/** Finds the files of a tree that its `ota.json` runs, directly or through a script. */
import { posix } from 'node:path'
import type { Manifest } from '../../core/artifact/manifest.ts'
import type { Disk } from '../../core/base/ports.ts'
import { KIB } from '../../core/base/units.ts'
import { hookCommands } from '../../core/records/ota-json/hook-commands.ts'
import type { Argv, OtaJson } from '../../core/records/ota-json/types.ts'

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
export function programPaths(otaJson: OtaJson, manifest: Manifest): ReadonlySet<string> {
  const programs = commandsOf(otaJson).map(([program = '']) => program)
  return new Set(programs.filter((path) => path.includes('/')).map(pathResolver(manifest)))
}

/**
 * Returns a test for the files that the commands call through a wrapper, a shell or a script. It
 * recognises only paths that are written out.
 */
export async function findCalls(
  disk: Disk,
  {
    folder,
    manifest,
    otaJson
  }: { readonly folder: string; readonly manifest: Manifest; readonly otaJson: OtaJson }
): Promise<(path: string) => boolean> {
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

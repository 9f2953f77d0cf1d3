/** Reads and extends what git ignores, through the user's git and with the user's settings. */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { realpath } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { fromText } from '../../core/base/bytes.ts'
import type { Disk } from '../../core/base/ports.ts'
import { orNull, OtaError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import { noop } from '../../core/base/noop.ts'

/** A hook sets these for its own repository, which need not be the folder's. */
const hookVariables = /^GIT_(?:DIR|WORK_TREE|INDEX_FILE|PREFIX|COMMON_DIR|\w+_PATHSPECS)$/
/** The exit code of git's own errors. */
const fatalExit = 128
/** With the index, git would search all of it for each path. */
const checkIgnore = ['check-ignore', '-z', '--stdin', '--no-index']

/** A folder, and the top of its work tree. */
interface Place {
  readonly path: string
  readonly top: string
}

/** An absolute path and each folder above it, innermost first. */
export function foldersUpFrom(path: string): readonly string[] {
  return dirname(path) === path ? [path] : [path, ...foldersUpFrom(dirname(path))]
}

export function isTopOfWorkTree(folder: string): boolean {
  return existsSync(join(folder, '.git'))
}

/** A folder in a git work tree. All paths are relative to that folder. */
export class GitFolder {
  readonly #place: Place
  /** The folder's path from the top of the work tree; empty or ending in a slash. */
  readonly prefix: string

  private constructor(place: Place, prefix: string) {
    this.#place = place
    this.prefix = prefix
  }

  /** Null outside a work tree, if its repository is absent, and if no git works here. */
  static async open(folder: string): Promise<GitFolder | null> {
    const path = await realpath(folder).catch(() => resolve(folder))
    for (const top of foldersUpFrom(path).filter(isTopOfWorkTree)) {
      const place = { path, top }
      const found = await run(place, ['rev-parse', '--show-prefix'])
      // A Mac without developer tools has a git that only fails.
      if (![0, fatalExit, 'killed'].includes(found.code)) return null
      if (found.stderr.includes('not a git repository')) continue
      return new GitFolder(place, outputOf(path, found).slice(0, -1))
    }
    return null
  }

  async trackedFiles(): Promise<readonly string[]> {
    return await this.#list(['ls-files', '-z'])
  }

  /** The untracked files that git ignores. A repository inside the folder ends in a slash. */
  async ignoredFiles(): Promise<readonly string[]> {
    return await this.#list(['ls-files', '-z', '--others', '--ignored', '--exclude-standard'])
  }

  /** Those of `paths` that a pattern matches, whether they are tracked or not. */
  async ignoredAmong(paths: readonly string[]): Promise<ReadonlySet<string>> {
    // Without the dot, git would read a leading colon as an option of the path.
    const input = paths.map((path) => `./${path}\0`).join('')
    const found = input === '' ? [] : await this.#list(checkIgnore, input)
    return new Set(found.map((path) => path.slice(2)))
  }

  /** Whether a pattern matches the folder itself, or one above it. */
  async isIgnored(): Promise<boolean> {
    if (this.prefix === '') return false
    return (await this.#list(checkIgnore, `${this.#place.path}\0`)).length > 0
  }

  /** The repository's own list of ignored paths, which is not committed. */
  async excludeFile(): Promise<string> {
    const args = ['rev-parse', '--git-path', 'info/exclude']
    return outputOf(this.#place.path, await run(this.#place, args)).replace(/\n$/, '')
  }

  async #list(args: readonly string[], input = ''): Promise<readonly string[]> {
    const paths = outputOf(this.#place.path, await run(this.#place, args, input))
    return paths.split('\0').slice(0, -1)
  }
}

/**
 * Makes git ignore a new file, without changing a tracked one. Outside a repository, it extends a
 * `.gitignore` beside the file. This is a precaution, so a failure is no error.
 */
export async function keepOutOfGit(disk: Disk, path: string): Promise<void> {
  const [folder, name] = [dirname(resolve(path)), basename(path)]
  await orNull(async () => {
    const git = await GitFolder.open(folder)
    const hasRepository = git !== null
    if (hasRepository && (await git.ignoredAmong([name])).size > 0) return
    const list = resolve(folder, hasRepository ? await git.excludeFile() : '.gitignore')
    if (hasRepository) await disk.makeFolder(dirname(list), 0o755)
    else if ((await disk.stat(list)) === null) return
    await disk.append(list, fromText(`\n${patternFor((hasRepository ? git.prefix : '') + name)}\n`))
  })
}

/** A line of a `.gitignore` or `.otaignore` that matches this path from the top. */
export function patternFor(path: string): string {
  return `/${path.replaceAll(/[\\*?[]| $/g, String.raw`\$&`).replaceAll(/\p{C}/gu, '*')}`
}

interface GitResult {
  readonly code: number | string
  readonly stdout: string
  readonly stderr: string
}

/**
 * A CI job often has a checkout of another user, which git refuses unless it is named. Without the
 * monitor and the transports, no command of that user runs, and a partial clone fetches nothing.
 */
function run({ path, top }: Place, args: readonly string[], input = ''): Promise<GitResult> {
  const inherited = Object.entries(process.env).filter(([name]) => !hookVariables.test(name))
  const env = {
    ...Object.fromEntries(inherited),
    LC_ALL: 'C',
    GIT_OPTIONAL_LOCKS: '0',
    GIT_ALLOW_PROTOCOL: 'none'
  }
  const settings = [
    `--git-dir=${join(top, '.git')}`,
    `--work-tree=${top}`,
    '-c',
    'core.fsmonitor=false'
  ]
  return new Promise((done) => {
    // Windows would prefer a git.exe in the child's working folder.
    const options = { env, maxBuffer: Infinity }
    const child = execFile(
      'git',
      ['-C', path, ...settings, ...args],
      options,
      (error, stdout, stderr) =>
        done({ code: error === null ? 0 : (error.code ?? 'killed'), stdout, stderr })
    )
    // A git that exits early reports the reason itself.
    child.stdin?.on('error', noop).end(input)
  })
}

/** `check-ignore` exits with 1 if no path is ignored, also after a warning. */
function outputOf(folder: string, { code, stdout, stderr }: GitResult): string {
  if (code === 0 || code === 1) return stdout
  const why = escapeText(stderr.trim().split('\n')[0] || String(code))
  throw new OtaError(
    'BAD_TREE',
    `git cannot tell what it ignores in ${escapeText(folder)}: ${why}`,
    {
      hint: 'correct that, or use a copy of the folder outside the repository'
    }
  )
}

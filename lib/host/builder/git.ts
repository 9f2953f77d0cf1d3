/** Creates source bundles with git, isolated from user and repository settings. */
import { execFile } from 'node:child_process'
import * as fs from 'node:fs/promises'
import { promisify } from 'node:util'
import { OtaError } from '../../core/base/errors.ts'
import { errnoOf } from '../system/system-errors.ts'
import { systemPath } from '../sandbox/jail/system-mounts.ts'

const outputBytesMax = 1_048_576
/** The commit date for a plain folder: 1980, the earliest that every archive format supports. */
const folderDate = '315532800 +0000'

/** Overrides `.gitattributes`, so that files are checked out exactly as committed. */
export const plainAttributes = '* -text -eol -ident -filter -working-tree-encoding\n'

/** Overrides repository and user settings that could run code or alter files. */
const settings = [
  ['core.hooksPath', '/dev/null'],
  ['core.attributesFile', '/dev/null'],
  ['core.fsmonitor', 'false'],
  ['core.autocrlf', 'false'],
  ['core.symlinks', 'true'],
  ['gc.auto', '0']
] as const

/** The environment of every git we run; `home` is an empty folder. */
export function gitEnv(home: string): ReadonlyMap<string, string> {
  const env = new Map([
    ['HOME', home],
    ['LC_ALL', 'C'],
    ['GIT_CONFIG_NOSYSTEM', '1'],
    ['GIT_CONFIG_GLOBAL', '/dev/null'],
    ['GIT_TERMINAL_PROMPT', '0'],
    // Unlike a setting, this outranks a repository's own setting for one protocol.
    ['GIT_ALLOW_PROTOCOL', 'none'],
    ['GIT_OPTIONAL_LOCKS', '0'],
    ['GIT_NO_REPLACE_OBJECTS', '1'],
    ['GIT_CONFIG_COUNT', String(settings.length)]
  ])
  settings.forEach(([key, value], index) => {
    env.set(`GIT_CONFIG_KEY_${index}`, key).set(`GIT_CONFIG_VALUE_${index}`, value)
  })
  return env
}

/** A repository with an optional tag, or a plain folder. */
export type GitBundleSource =
  | { readonly tag: 'git'; readonly repository: string; readonly name: string | null }
  | { readonly tag: 'folder'; readonly folder: string }

export interface GitBundleOptions {
  /** The output path; must not exist. */
  readonly file: string
  /** A temporary folder; must not exist yet. */
  readonly scratch: string
  readonly git?: string
  /** Paths to leave out of a folder, relative to it. */
  readonly excluded?: readonly string[]
}

/**
 * Writes a git bundle with one ref and one commit: the tag, or HEAD by default. Earlier commits are
 * left out, because they may hold secrets that have since been deleted. A folder becomes a commit
 * that depends only on its files. Throws `USAGE` for a missing repository, tag or commit, and
 * `CANNOT_BUILD` without git.
 */
export async function makeBundle(from: GitBundleSource, options: GitBundleOptions): Promise<void> {
  const { file, scratch, git = 'git' } = options
  await fs.mkdir(scratch, { recursive: true })
  try {
    // A CI job often has a checkout of another user. Git before 2.38 takes this only from a file.
    const GIT_CONFIG_GLOBAL = `${scratch}/.gitconfig`
    await fs.writeFile(GIT_CONFIG_GLOBAL, '[safe]\ndirectory = *\n')
    const ownEnv = { ...Object.fromEntries(gitEnv(scratch)), GIT_CONFIG_GLOBAL }
    const run = async (args: readonly string[], extraEnv: Env = {}): Promise<string> =>
      await runGit(git, args, { ...ownEnv, ...extraEnv })
    if (from.tag === 'folder') {
      const env = { GIT_DIR: `${scratch}/git`, GIT_WORK_TREE: from.folder }
      await commitFolder(
        async (...args) => await run(args, env),
        env.GIT_DIR,
        options.excluded ?? []
      )
      await run(['bundle', 'create', '--quiet', file, 'HEAD'], env)
      return
    }
    const { repository, name } = from
    const ref = name === null ? 'HEAD' : `refs/tags/${name}`
    const inRepository = ['-C', repository]
    const commit = await run([
      ...inRepository,
      'rev-parse',
      '--quiet',
      '--verify',
      '--end-of-options',
      `${ref}^{commit}`
    ])
    const env = { GIT_SHALLOW_FILE: `${scratch}/shallow` }
    await fs.writeFile(env.GIT_SHALLOW_FILE, commit)
    await run([...inRepository, 'bundle', 'create', '--quiet', file, ref], env)
  } catch (cause) {
    if (cause instanceof OtaError && cause.code === 'USAGE') throw noSource(from, cause)
    throw cause
  } finally {
    await fs.rm(scratch, { recursive: true, force: true })
  }
}

type Env = Readonly<Record<string, string>>

async function commitFolder(
  run: (...args: readonly string[]) => Promise<string>,
  repository: string,
  excluded: readonly string[]
): Promise<void> {
  await run('init', '--quiet', '--template=')
  await fs.mkdir(`${repository}/info`, { recursive: true })
  await fs.writeFile(`${repository}/info/attributes`, plainAttributes)
  const paths = [':/', ...excluded.map((path) => `:(top,exclude,literal)${path}`)]
  const list = `${repository}/info/paths`
  await fs.writeFile(list, paths.join('\0'))
  await run('add', '--all', '--force', `--pathspec-from-file=${list}`, '--pathspec-file-nul')
  const author = ['-c', 'user.name=source', '-c', 'user.email=source@localhost']
  const date = [`--date=${folderDate}`, '--quiet', '--no-gpg-sign', '--message', 'source']
  await run(...author, 'commit', ...date)
}

async function runGit(git: string, args: readonly string[], env: Env): Promise<string> {
  const all = { PATH: systemPath, GIT_COMMITTER_DATE: folderDate, ...env }
  try {
    const options = { env: all, maxBuffer: outputBytesMax }
    return (await promisify(execFile)(git, args, options)).stdout
  } catch (cause) {
    if (errnoOf(cause) === 'ENOENT') throw gitMissingError(cause)
    const stderr = cause instanceof Error && 'stderr' in cause ? String(cause.stderr).trim() : ''
    const facts = { isSilent: stderr === '' }
    // Advice can follow the error, and warnings can precede it.
    const lines = stderr.split('\n')
    const reason = lines.findLast((line) => line.startsWith('fatal: ')) ?? lines.at(-1) ?? ''
    throw new OtaError('USAGE', `git: ${reason}`, { cause, facts })
  }
}

function noSource(from: GitBundleSource, cause: OtaError): OtaError {
  const hint = cause.facts['isSilent'] === true ? 'see: git tag --list, git log' : cause.message
  if (from.tag === 'folder') {
    return new OtaError('USAGE', `cannot create a bundle from ${from.folder}`, { hint, cause })
  }
  const target = from.name === null ? 'commit' : `tag "${from.name}"`
  return new OtaError('USAGE', `${from.repository} has no ${target} to bundle`, { hint, cause })
}

export function gitMissingError(cause?: unknown): OtaError {
  return new OtaError('CANNOT_BUILD', 'git is not installed', {
    hint: 'install git, or use the prebuilt release',
    cause
  })
}

import { fromText, toText } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { encodeManifest, treeDigest, type Manifest } from '../../core/artifact/manifest.ts'
import { withPlainLinks } from '../../core/artifact/plain-links.ts'
import { scanTree } from '../../core/artifact/scan.ts'
import { gitEnv, gitMissingError, plainAttributes } from './git.ts'
import {
  buildCommandError,
  buildMountPoint,
  runInWorkspace,
  type BuildWorkspace
} from './workspace.ts'

/** The checked-out files of a bundle's single ref. */
export interface Checkout {
  readonly commit: string
  /** Date of the commit, unix seconds. */
  readonly dateS: number
  /** The folder in the workspace. */
  readonly tree: string
  readonly manifest: Manifest
  /** The tree digest, which identifies the files; git's hashes are not relied on. */
  readonly listingHash: Uint8Array
}

const objectName = /^(?:[0-9a-f]{40}|[0-9a-f]{64})$/
const submoduleMode = '160000'
const multipleRefsExit = 93

/**
 * Arguments: the program, the folder for the files. Prints commit, date and listing. All objects
 * are checked before the first file is written, and every file gets the date of the commit.
 */
const openScript = `
set -eu
git=$1 tree=$2
"$git" init --quiet --template=
refs=$("$git" bundle unbundle /bundle)
[ "$(printf '%s\\n' "$refs" | wc -l)" = 1 ] || exit ${multipleRefsExit}
"$git" fsck --full --strict --no-dangling --no-progress >&2
commit=$("$git" rev-parse --verify "\${refs%% *}^{commit}")
date=$("$git" show --no-patch --format=%ct "$commit")
printf '%s\\n%s\\n' "$commit" "$date"
"$git" ls-tree -r -z --full-tree "$commit"
"$git" read-tree "$commit"
"$git" checkout-index --all --force
find "$tree" -exec touch -h -d "@$date" {} +
`

/**
 * Checks out a hash-verified bundle with git in the jail, with hooks, filters, submodules and
 * transports disabled. Throws `CANNOT_BUILD` without git or for a damaged, incomplete or multi-ref
 * bundle, and `BAD_TREE` for files that a tree may not contain.
 */
export async function checkOut(workspace: BuildWorkspace, bundle: string): Promise<Checkout> {
  const { disk, folder, git = 'git' } = workspace
  const [repository, tree] = [`${folder}/git`, `${folder}/tree`]
  await disk.makeFolder(`${repository}/info`)
  await disk.makeFolder(tree)
  await disk.clone(`${folder}/bundle`, bundle, 0o444)
  await disk.create(`${repository}/info/attributes`, fromText(plainAttributes), 0o644)
  const env = new Map([...gitEnv('/tmp'), ['GIT_DIR', '/git'], ['GIT_WORK_TREE', buildMountPoint]])
  const readOnly = [{ path: `${folder}/bundle`, at: '/bundle' }]
  const writable = [
    { path: repository, at: '/git' },
    { path: tree, at: buildMountPoint }
  ]
  const argv = ['sh', '-c', openScript, 'sh', git, buildMountPoint]
  const end = await runInWorkspace(workspace, { argv, env, readOnly, writable })
  if (end.exit === 127) throw gitMissingError()
  if (end.exit === multipleRefsExit) throw invalidBundle('it has more than one ref')
  if (end.exit !== 0) throw buildCommandError('git on the bundle', end)
  const [commit = '', date = '', ...listing] = toText(end.stdout).split('\n')
  const dateS = Number(date)
  if (!objectName.test(commit) || !/^\d{1,12}$/.test(date))
    throw invalidBundle('its ref is not a commit')
  refuseSubmodules(listing.join('\n'))
  const manifest = await scanTree(withPlainLinks(disk, tree), tree)
  await refuseFilters(workspace, tree, manifest)
  const listingHash = treeDigest(encodeManifest(manifest))
  return { commit, dateS, tree, manifest, listingHash }
}

/** A submodule's files are not in the bundle. */
function refuseSubmodules(listing: string): void {
  const entry = listing.split('\0').find((line) => line.startsWith(`${submoduleMode} `))
  if (entry === undefined) return
  throw invalidBundle(`"${entry.split('\t')[1] ?? ''}" is a submodule: vendor its files instead`)
}

/** Filtered files (LFS) are placeholders for content outside the bundle. */
async function refuseFilters(
  workspace: BuildWorkspace,
  tree: string,
  manifest: Manifest
): Promise<void> {
  for (const { tag, path } of manifest.entries) {
    if (tag !== 'file' || path.split('/').at(-1) !== '.gitattributes') continue
    const text = toText((await workspace.disk.read(`${tree}/${path}`)) ?? new Uint8Array(0))
    const lines = text.split('\n').filter((line) => !line.trimStart().startsWith('#'))
    if (lines.some((line) => /\sfilter=/.test(line))) {
      throw invalidBundle(`"${path}" names a filter: commit the files themselves`)
    }
  }
}

function invalidBundle(reason: string): OtaError {
  return new OtaError('CANNOT_BUILD', `invalid source bundle: ${reason}`)
}

/** The checks that keep a secret, or a file that git ignores, from being published by accident. */
import { readIncludes } from '../../core/artifact/exclude.ts'
import type { Manifest } from '../../core/artifact/manifest.ts'
import { OtaError } from '../../core/base/errors.ts'
import { escapeText, listFirst } from '../../core/base/format-text.ts'
import type { Artifact } from '../../core/records/authority/release.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import type { Operation, PublisherContext } from '../context.ts'
import type { PeerSession } from '../network/peer-session.ts'
import { patternFor } from '../pack/git.ts'
import { compareWithLast } from '../pack/ignored-before.ts'
import { contentPaths, findIgnored } from '../pack/ignored-paths.ts'
import { cachedManifest } from '../pack/pack.ts'
import { matchingArtifact } from '../pack/previous-release.ts'
import type { SuspectedSecret } from '../pack/secrets.ts'
import { openAuthority } from '../trust-store.ts'
import { programPath, type ScannedFolder } from './pack.ts'

const namedMax = 10
const linesMax = 50

/** The files and folders that may be published although they look like secrets, or true for all. */
export type AllowedSecrets = true | readonly string[]

/** What is about to be packed: a build, or a source. */
export interface Contents {
  /** As the user gave it, or null for a commit. Git is asked only about a folder. */
  readonly input: string | null
  readonly manifest: Manifest
  /** Null for a source. */
  readonly otaJson: OtaJson | null
  readonly artifact: Artifact | null
  readonly exclude: readonly string[]
  readonly secrets: readonly SuspectedSecret[]
  readonly allowed: AllowedSecrets
}

export function contentsOf(
  { pack, otaJson, file, exclude, secrets }: ScannedFolder,
  input: string,
  allowed: AllowedSecrets
): Contents {
  const { manifest } = pack
  return { input, manifest, otaJson, artifact: file.artifact, exclude, secrets, allowed }
}

function isAllowed({ allowed, secrets }: Contents, path: string): boolean {
  if (allowed === true) return secrets.some((secret) => secret.path === path)
  return allowed.some((one) => `${path}/`.startsWith(`${one.replace(/^\.\/|\/$/g, '')}/`))
}

/** Throws `BAD_TREE` for likely secrets that are not allowed. */
export function refuseSecrets(contents: Contents, remedy: string): void {
  const found = contents.secrets.filter(({ path }) => !isAllowed(contents, path))
  if (found.length === 0) return
  const names = found.map(({ path, kind }) => `${escapeText(path)} (${kind})`)
  const list = contents.otaJson?.image === undefined ? '.otaignore' : '.dockerignore'
  const removal = contents.input === null ? 'remove them from the commit' : `list them in ${list}`
  throw new OtaError(
    'BAD_TREE',
    `refusing to publish likely secrets: ${listFirst(names, namedMax)}`,
    {
      hint: `every node could read them: ${removal}, or ${remedy}`,
      facts: { secrets: found.length }
    }
  )
}

/** Where the last release is looked up. Without a channel, that of each channel counts. */
interface Earlier {
  readonly publisher: PublisherContext
  readonly session?: PeerSession
  readonly channel?: string
}

/** Throws `BAD_TREE` for paths that git ignores. Only warns of those that the last release had. */
export async function refuseIgnored(
  operation: Operation,
  earlier: Earlier,
  contents: Contents
): Promise<void> {
  const { out } = operation
  const { disk } = earlier.publisher
  const { input: folder, manifest, otaJson, exclude } = contents
  if (folder === null || otaJson?.image !== undefined) return
  // With the slash, a link to a folder counts too.
  if ((await disk.stat(`${folder}/`))?.type !== 'folder') return
  const isIncluded = await readIncludes(disk, folder, exclude)
  const isChosen = (path: string): boolean => isIncluded(path) || isAllowed(contents, path)
  const commands = otaJson === null ? [] : [otaJson, ...(otaJson.processes ?? [])]
  const programs = commands.map(({ start }) => programPath(start))
  const assets = otaJson?.assets?.map((one) => `${one.folder}/`) ?? []
  const ignored = await findIgnored(disk, { folder, manifest, programs, assets, isChosen })
  if (ignored.length === 0) return
  const before = await publishedPaths(operation, earlier, contents.artifact)
  const { known, added } = compareWithLast({
    ignored,
    all: contentPaths(manifest),
    before,
    isChosen
  })
  if (known.length > 0) {
    const text = `publishing what git ignores, as the last release did: ${namesOf(known)}`
    out.warn(`${text}\n${ignoreLines(folder, known)}`)
  }
  if (added.length === 0) return
  throw new OtaError('BAD_TREE', `refusing to publish what git ignores: ${namesOf(added)}`, {
    hint: ignoreLines(folder, added),
    facts: { ignored: added.length }
  })
}

async function publishedPaths(
  operation: Operation,
  { publisher, session, channel }: Earlier,
  own: Artifact | null
): Promise<readonly string[]> {
  const trustState = (session?.authority ?? (await openAuthority(publisher)))?.trustState
  if (trustState === undefined || own === null) return []
  const channels =
    channel === undefined ? trustState.releases.map(({ body }) => body.channel) : [channel]
  const paths: (readonly string[])[] = []
  for (const name of new Set(channels)) {
    const [last = null] = admittedReleases(trustState, name)
    const artifact = matchingArtifact(last, own) ?? last?.body.artifacts[0]
    if (artifact === undefined) continue
    // This also downloads the list of files, which a new home lacks.
    if (session !== undefined)
      await (await import('./published-trees.ts')).publishedOtaJson(operation, session, artifact)
    const manifest = await cachedManifest(publisher, artifact.treeDigest)
    if (manifest !== null) paths.push(contentPaths(manifest))
  }
  return paths.flat()
}

const namesOf = (paths: readonly string[]): string => listFirst(paths.map(escapeText), namedMax)

function ignoreLines(folder: string, paths: readonly string[]): string {
  const patterns = paths.slice(0, linesMax).map(patternFor)
  const rest = paths.length > linesMax ? [`${paths.length - linesMax} more need such a line`] : []
  return [
    `to leave a path out, add its line to ${escapeText(folder.replace(/\/$/, ''))}/.otaignore:`,
    ...patterns.map((pattern) => `  ${pattern}`),
    'or, to give it to every node:',
    ...patterns.map((pattern) => `  !${pattern}`),
    ...rest
  ].join('\n')
}

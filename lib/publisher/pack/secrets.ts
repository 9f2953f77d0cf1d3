import type { Manifest, TreeEntry } from '../../core/artifact/manifest.ts'
import { cacheKey, noCache, type WorkCache } from '../../core/artifact/work-cache.ts'
import { alloc, equal, fromChars, fromText, toChars, type Bytes } from '../../core/base/bytes.ts'
import { orNull } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import { KIB } from '../../core/base/units.ts'
import { hash } from '../../core/trust/hash.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import { containerPath, isImageTree, ownEntries } from './image-tree-paths.ts'

/** A path in a release that probably should not be published. In an image, it is absolute. */
export interface SuspectedSecret {
  readonly path: string
  readonly kind: 'repository' | 'environment file' | 'private key' | 'credentials'
}

type Rules = readonly (readonly [RegExp, SuspectedSecret['kind']])[]

const repository = /^(?:.*?\/)??\.(?:git|hg|svn)(?=\/|$)/
const template = /\.(?:example|sample|template|dist)(?:\.env)?$/i
const nameRules: Rules = [
  [/(?:^|\/)\.env(?:rc|[.~_-][^/]*)?$|\.env$/i, 'environment file'],
  [/(?:^|\/)id_(?:rsa|dsa|ecdsa|ed25519)(?:_sk)?$/, 'private key'],
  [/\.(?:key|p12|pfx|ppk|jks|keystore)$/i, 'private key'],
  [/(?:^|\/)\.(?:netrc|pgpass|pypirc|htpasswd|git-credentials)$|\.invite$/, 'credentials'],
  [/(?:^|\/)\.(?:aws\/credentials|docker\/config\.json|kube\/config)$/, 'credentials']
]
const contentRules: Rules = [
  // Something must follow on the next line: code that parses keys contains the header alone.
  [/-----BEGIN [A-Z\d ]*PRIVATE KEY(?: BLOCK)?-----(?:\s|\\[rn])+[\w+/]/, 'private key'],
  [ownFile('upswell/key/1'), 'private key'],
  [ownFile('upswell/invite/1'), 'credentials'],
  // Bundler's login for a host, whose dots it writes as two underscores.
  [/^BUNDLE_(?!BUILD__|MIRROR__|LOCAL__|GEM__)\w+__(?:COM|ORG|NET|IO|DEV)\w*: /m, 'credentials'],
  [/^(?:\/\/\S+:)?_(?:authToken|auth|password)=[^$\s"]/m, 'credentials']
]
const contentBytesMax = 256 * KIB

/** Upswell writes its files in z-base-32, whose last letter here depends on what follows. */
function ownFile(head: string): RegExp {
  return new RegExp(`^(?:${head}|${toZ32(fromText(head)).slice(0, -1)})`)
}

/** `release` asks twice: when it packs and in the review. */
const results = new WeakMap<
  Manifest,
  { folder: string | null; found: readonly SuspectedSecret[] }
>()

/** Checks names, and the content of small files where `folder` still holds the packed bytes. */
export async function findSecrets(
  disk: Disk,
  folder: string | null,
  manifest: Manifest,
  cache: WorkCache = noCache
): Promise<readonly SuspectedSecret[]> {
  const known = results.get(manifest)
  if (known?.folder === folder) return known.found
  // Each build of an image has a new folder.
  const key = cacheKey('no secrets', [fromText(isImageTree(manifest) ? '' : (folder ?? ''))])
  const wasClean = new Set(toChars((await cache.get(key)) ?? alloc(0)).match(/[^]{32}/g))
  const present = folder !== null && (await disk.stat(folder)) !== null ? folder : null
  const files = {
    disk,
    folder: present,
    buffer: alloc(contentBytesMax),
    wasClean,
    clean: new Set<string>()
  }
  const found = await search(files, manifest)
  await cache.put(key, fromChars([...files.clean].join('')))
  results.set(manifest, { folder, found })
  return found
}

interface Files {
  readonly disk: Disk
  readonly folder: string | null
  readonly buffer: Bytes
  /** Hashes of the contents in which the last search, and this one, found nothing. */
  readonly wasClean: ReadonlySet<string>
  readonly clean: Set<string>
}

async function search(files: Files, manifest: Manifest): Promise<readonly SuspectedSecret[]> {
  const found = new Map<string, SuspectedSecret['kind']>()
  for (const entry of ownEntries(manifest)) {
    const { path } = entry
    const root = repository.exec(path)?.[0]
    if (root !== undefined) found.set(root, 'repository')
    else if (entry.tag === 'file') {
      const byName = template.test(path) ? null : match(nameRules, path)
      const kind = byName ?? (await matchContent(files, entry))
      if (kind !== null) found.set(path, kind)
    }
  }
  const isImage = isImageTree(manifest)
  // The project's own files first, so that test keys of dependencies cannot hide them.
  return [...found]
    .map(([path, kind]) => ({ path: isImage ? containerPath(path) : path, kind }))
    .toSorted((a, b) => Number(isDependency(a.path)) - Number(isDependency(b.path)))
}

function match(rules: Rules, text: string): SuspectedSecret['kind'] | null {
  return rules.find(([pattern]) => pattern.test(text))?.[1] ?? null
}

function isDependency(path: string): boolean {
  return /(?:^|\/)(?:node_modules|site-packages)\//.test(path)
}

async function matchContent(
  { disk, folder, buffer, wasClean, clean }: Files,
  entry: Extract<TreeEntry, { tag: 'file' }>
): Promise<SuspectedSecret['kind'] | null> {
  if (folder === null || entry.size > contentBytesMax) return null
  if (isDependency(entry.path) && !/\.(?:pem|npmrc)$/.test(entry.path)) return null
  const id = toChars(entry.hash)
  if (wasClean.has(id)) {
    clean.add(id)
    return null
  }
  const path = `${folder}/${entry.path}`
  // A review does not need the folder, which may have become unreadable since it was packed.
  const bytes = await orNull(() => disk.readAt(path, 0, entry.size, buffer.subarray(0, entry.size)))
  if (bytes === null || !equal(hash([bytes]), entry.hash)) return null
  const kind = match(contentRules, toChars(bytes))
  if (kind === null) clean.add(id)
  return kind
}

import type { Manifest, TreeEntry } from '../artifact/manifest.ts'
import { equal, toText } from '../base/bytes.ts'
import { isOtaError } from '../base/errors.ts'
import type { Disk } from '../base/ports.ts'
import { KIB } from '../base/units.ts'
import { hash } from '../trust/hash.ts'

/** A path in a release that probably should not be published. */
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
  [/^upswell\/key\/1/, 'private key'],
  [/^upswell\/invite\/1/, 'credentials'],
  [/^(?:\/\/\S+:)?_(?:authToken|auth|password)=[^$\s"]/m, 'credentials']
]
const contentBytesMax = 256 * KIB

/** Checks names, and the content of small files where `folder` still holds the packed bytes. */
export async function findSecrets(
  disk: Disk,
  folder: string | null,
  { entries }: Manifest
): Promise<readonly SuspectedSecret[]> {
  const found = new Map<string, SuspectedSecret['kind']>()
  for (const entry of entries) {
    const { path } = entry
    const root = repository.exec(path)?.[0]
    if (root !== undefined) found.set(root, 'repository')
    else if (entry.tag === 'file') {
      const byName = template.test(path) ? null : match(nameRules, path)
      const kind = byName ?? match(contentRules, await contentOf(disk, folder, entry))
      if (kind !== null) found.set(path, kind)
    }
  }
  // The project's own files first, so that test keys of dependencies cannot hide them.
  return [...found]
    .map(([path, kind]) => ({ path, kind }))
    .toSorted((a, b) => Number(isDependency(a.path)) - Number(isDependency(b.path)))
}

function match(rules: Rules, text: string): SuspectedSecret['kind'] | null {
  return rules.find(([pattern]) => pattern.test(text))?.[1] ?? null
}

function isDependency(path: string): boolean {
  return /(?:^|\/)(?:node_modules|site-packages)\//.test(path)
}

async function contentOf(
  disk: Disk,
  folder: string | null,
  entry: Extract<TreeEntry, { tag: 'file' }>
): Promise<string> {
  if (folder === null || entry.size > contentBytesMax) return ''
  if (isDependency(entry.path) && !/\.(?:pem|npmrc)$/.test(entry.path)) return ''
  const path = `${folder}/${entry.path}`
  try {
    const bytes = (await disk.stat(path))?.type === 'file' ? await disk.read(path) : null
    return bytes !== null && equal(hash([bytes]), entry.hash) ? toText(bytes) : ''
  } catch (error) {
    // A review does not need the folder, which may have become unreadable since it was packed.
    if (isOtaError(error)) return ''
    throw error
  }
}

/** The extension that repeats `requires` of `ota.json`, so that a program knows it before a download. */
import { encodeWhole, struct } from '../codec/codec.ts'
import { inOrder, type Ext } from '../codec/collections.ts'
import { text } from '../codec/primitives.ts'
import type { Requirements } from '../ota-json/requirements.ts'
import { readPolicyExtension } from './approval-extensions.ts'

/** Not critical: older libraries ignore it. */
export const requirementsTag = 133

const [word, words] = [text(32), inOrder(16, text(32))]
const requirements = struct({ os: words, arch: words, node: word, installer: word })

/** States what all packs of a release agree on. Empty if that is nothing. */
export function requirementsExtension(all: readonly Requirements[]): readonly Ext[] {
  const shared = <K extends keyof Requirements>(key: K): Requirements[K] | undefined =>
    new Set(all.map((one) => String(one[key]))).size === 1 ? all[0]?.[key] : undefined
  const value = {
    os: shared('os') ?? [],
    arch: shared('arch') ?? [],
    node: shared('node') ?? '',
    installer: shared('installer') ?? ''
  }
  if (Object.values(value).every(({ length }) => length === 0)) return []
  return [{ tag: requirementsTag, bytes: encodeWhole(requirements, value, 'requirements') }]
}

export function requirementsOf({ ext }: { readonly ext: readonly Ext[] }): Requirements {
  const found = readPolicyExtension(ext, requirementsTag, requirements)
  return typeof found === 'string' ? {} : found
}

/** Names the files in which a signer's own build differs from a release. */
import { compareManifests, type FileChanges } from '../../core/artifact/diff.ts'
import type { Manifest } from '../../core/artifact/manifest.ts'
import { escapeText, listFirst } from '../../core/base/format-text.ts'

const namedMax = 5

/** `released` is null if the release's file list is not on this machine. */
export function describeBuildDifference(released: Manifest | null, own: Manifest): string {
  if (released === null) return "the release's file list is not here, so no file can be named"
  const { changed, added, removed } = compareManifests(released, own)
  const files = [
    ...changed.map((change) => `${change.now.path} (${describeChange(change)})`),
    ...added.map(({ path }) => `${path} (only in your build)`),
    ...removed.map(({ path }) => `${path} (only in the release)`)
  ]
  if (files.length === 0) return 'the files are the same, but were packed for another platform'
  return `files that differ: ${listFirst(files.map(escapeText), namedMax)}`
}

function describeChange({ was, now }: FileChanges['changed'][number]): string {
  if (was.note !== now.note)
    return `yours: ${now.note || 'a plain file'}, the release's: ${was.note || 'a plain file'}`
  return was.bytes === now.bytes ? 'other content' : `${now.bytes} bytes instead of ${was.bytes}`
}

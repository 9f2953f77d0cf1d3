/** Describes the release of an image by the paths and settings that its container will have. */
import type { Manifest } from '../../core/artifact/manifest.ts'
import { hashKey, toChars, toText, type Bytes } from '../../core/base/bytes.ts'
import { escapeBytes, imageRootFolder } from '../../core/records/image/metadata.ts'
import { imageSettings, type ImageSettings } from '../../core/records/image/settings.ts'
import type { ImageEntry } from '../../core/records/image/types.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import {
  compareFiles,
  describeEntry,
  diffDocuments,
  type DescribedFile,
  type Difference,
  type FileChanges
} from '../../core/artifact/diff.ts'
import { decodeOnce } from '../pack/check-image-tree.ts'

export interface ImageContent {
  readonly manifest: Manifest
  readonly otaJson: OtaJson
  /** The content of `image.json`. */
  readonly metadata: Bytes
}

export interface ImageReview {
  readonly settings: ImageSettings
  /** Changes to the image's configuration; null if there is no earlier image to compare with. */
  readonly changes: readonly Difference[] | null
  /** Also covers owners, modes and links, but not times. */
  readonly files: FileChanges
  readonly count: number
}

export function reviewImage(old: ImageContent | null, now: ImageContent): ImageReview {
  const [before, after] = [old && describe(old), describe(now)]
  return {
    settings: after.settings,
    changes: before && diffDocuments(before.own, after.own),
    files: compareFiles(before?.files ?? [], after.files),
    count: after.files.length
  }
}

function describe({ manifest, otaJson, metadata }: ImageContent) {
  const { config, entries } = decodeOnce(manifest, metadata)
  const stored = new Map(manifest.entries.map((entry) => [entry.path, entry]))
  const inImage = entries.flatMap((entry): readonly DescribedFile[] => {
    const note = noteOf(entry)
    if (entry.tag === 'folder' && note === 'folder') return []
    const file =
      entry.tag === 'file'
        ? stored.get(`${imageRootFolder}/${entry.storedAs ?? toChars(entry.path)}`)
        : null
    const [bytes, hash] = file?.tag === 'file' ? [file.size, hashKey(file.hash)] : [0, '']
    return [{ line: { path: `/${nameOf(entry.path)}`, bytes, note }, content: `${note} ${hash}` }]
  })
  const others = manifest.entries.filter(({ path }) => !path.startsWith(`${imageRootFolder}/`))
  const env = Object.fromEntries(
    config.env.map((line) => line.split(/=([^]*)/, 2) as [string, string])
  )
  return {
    settings: imageSettings(otaJson, config),
    own: { ...config, env },
    files: [...others.map(describeEntry), ...inImage]
  }
}

/** Names only what differs from a usual file of root. */
function noteOf(entry: ImageEntry): string {
  if (entry.tag === 'hardlink') return `hard link to /${nameOf(entry.target)}`
  const owner = entry.uid === 0 && entry.gid === 0 ? '' : `owner ${entry.uid}:${entry.gid}`
  if (entry.tag === 'symlink')
    return [`link to ${nameOf(entry.target)}`, owner].filter(Boolean).join(', ')
  const isRun = entry.tag === 'file' && (entry.mode & 0o111) !== 0
  const kind = entry.tag === 'folder' ? 'folder' : isRun ? 'may be run' : ''
  const mode = entry.mode === (kind === '' ? 0o644 : 0o755) ? '' : `mode ${entry.mode.toString(8)}`
  return [kind, mode, owner].filter(Boolean).join(', ')
}

/** Names that are not UTF-8 must stay distinct. */
function nameOf(bytes: Bytes): string {
  const text = toText(bytes)
  return text.includes('\ufffd') ? `${escapeBytes(bytes)} (escaped)` : text
}

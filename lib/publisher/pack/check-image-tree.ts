/** Checks the tree of an image as a node would, and that its command can start. */
import { posix } from 'node:path'
import type { Manifest } from '../../core/artifact/manifest.ts'
import { equal, fromText, toChars, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import type { Disk } from '../../core/base/ports.ts'
import {
  checkImageFiles,
  decodeImageMetadata,
  imageMetadataFile,
  imageRootFolder
} from '../../core/records/image/metadata.ts'
import { imageSettings, type ImageSettings } from '../../core/records/image/settings.ts'
import type { ImageEntry, ImageMetadata } from '../../core/records/image/types.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'

const defaultPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
const maxFollowedLinks = 40

export interface CheckedImage {
  /** The path in the tree of the program that starts; null if only a node can tell. */
  readonly program: string | null
  readonly warnings: readonly string[]
}

const decoded = new WeakMap<Manifest, { readonly bytes: Bytes; readonly metadata: ImageMetadata }>()

/** A release needs the metadata of its tree several times, and decoding is slow. */
export function decodeOnce(manifest: Manifest, bytes: Bytes): ImageMetadata {
  const known = decoded.get(manifest)
  if (known !== undefined && equal(known.bytes, bytes)) return known.metadata
  const metadata = decodeImageMetadata(bytes)
  decoded.set(manifest, { bytes, metadata })
  return metadata
}

/** Throws `BAD_TREE`. */
export async function checkImageTree(
  disk: Disk,
  folder: string,
  { manifest, otaJson }: { readonly manifest: Manifest; readonly otaJson: OtaJson }
): Promise<CheckedImage> {
  const bytes = await disk.read(`${folder}/${imageMetadataFile}`)
  if (bytes === null) {
    throw new OtaError('BAD_TREE', 'ota.json has "image", but the input is not an image', {
      hint: 'name an OCI layout, an archive of "docker save" (not "docker export"), or docker-daemon:NAME'
    })
  }
  const metadata = decodeOnce(manifest, bytes)
  checkImageFiles(metadata, manifest.entries)
  const { volumes } = metadata.config
  const isLost = otaJson.state.class === 'none' && volumes.length > 0
  const lost = `on nodes before 0.34.0, with state of class "none", the image's volumes are reset at each start: ${escapeText(volumes.join(', '))}`
  return {
    program: findProgram(metadata, imageSettings(otaJson, metadata.config)),
    warnings: isLost ? [lost] : []
  }
}

function findProgram(
  { entries }: ImageMetadata,
  { argv, env, workdir, volumes }: ImageSettings
): string | null {
  const [program] = argv
  if (program === undefined) {
    throw new OtaError('BAD_TREE', 'the image has no command', {
      hint: 'add CMD to its Dockerfile, or "start" to ota.json'
    })
  }
  const folders = program.includes('/') ? [''] : (env['PATH'] ?? defaultPath).split(':')
  const candidates = folders.map((folder) => posix.resolve(workdir, folder, program))
  const byPath = new Map(entries.map((entry) => [toChars(entry.path), entry]))
  const files = candidates.flatMap((path) => findFile(byPath, toChars(fromText(path))) ?? [])
  const found = files.find(({ mode }) => (mode & 0o111) !== 0)
  if (found !== undefined) return `${imageRootFolder}/${found.storedAs ?? toChars(found.path)}`
  const isMounted = (path: string): boolean =>
    [...volumes, '/upswell'].some((top) => path.startsWith(`${top}/`))
  if (files.length === 0 && (program.includes('{') || candidates.some(isMounted))) return null
  const name = JSON.stringify(program)
  const hint = program.includes(' ')
    ? 'list the arguments separately'
    : 'correct its Dockerfile, or "start" in ota.json'
  throw new OtaError(
    'BAD_TREE',
    files.length === 0
      ? `the image has no program ${name}`
      : `the image's program ${name} is not executable`,
    { hint }
  )
}

/** Follows links as the container would. */
function findFile(
  entries: ReadonlyMap<string, ImageEntry>,
  path: string
): Extract<ImageEntry, { tag: 'file' }> | null {
  const pending = path.split('/').toReversed()
  let at = '/'
  for (let followed = 0; pending.length > 0 && followed <= maxFollowedLinks;) {
    const next = posix.resolve(at, pending.pop() ?? '')
    const entry = entries.get(next.slice(1))
    if (entry?.tag === 'folder') at = next
    else if (entry === undefined || entry.tag === 'file')
      return pending.length === 0 ? (entry ?? null) : null
    else {
      const target = toChars(entry.target)
      if (entry.tag === 'hardlink' || target.startsWith('/')) at = '/'
      pending.push(...target.split('/').toReversed())
      followed += 1
    }
  }
  return null
}

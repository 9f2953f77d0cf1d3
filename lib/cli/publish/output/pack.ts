/** Formats pack results, download sizes, and warnings of large files and secrets. */
import { PPM, formatSize } from '../../../core/base/units.ts'
import type { Artifact } from '../../../core/records/authority/release.ts'
import type { Lint } from '../../../publisher/pack/size-lint.ts'
import type { Download, Downloads } from '../../../publisher/patches/download-sizes.ts'
import type { PatchCoreResult } from '../../../publisher/patches/build-core.ts'
import type { MissingTree } from '../../../publisher/patches/base-trees.ts'
import { pluralize, escapeText } from '../../../core/base/format-text.ts'
import type { SuspectedSecret } from '../../../publisher/pack/secrets.ts'
import type { Output, OutputValue } from '../../shared/output.ts'

const shownMax = 20

/** A first install uses the smaller of the solid stream and the tree core. */
function firstInstall({ tree }: Artifact, solidBytes: number | null) {
  const isSolid = solidBytes !== null && solidBytes < tree.bytes
  return isSolid ? { way: 'solid', bytes: solidBytes } : { way: 'chunks', bytes: tree.bytes }
}

/** An update uses the smaller of the patch and the missing chunks. */
function cheapestUpdate({ patchBytes, chunkBytes }: Download) {
  const isPatch = patchBytes !== null && patchBytes <= chunkBytes
  return isPatch ? { way: 'patch', bytes: patchBytes } : { way: 'chunks', bytes: chunkBytes }
}

export function downloadLines(out: Output, artifact: Artifact, downloads: Downloads): string[] {
  const first = firstInstall(artifact, downloads.solidBytes)
  const updates = downloads.updates.map((download) => {
    const { release, treeDigest } = download
    const { way, bytes } = cheapestUpdate(download)
    const from =
      release === null
        ? `tree ${out.id(treeDigest)}`
        : `${out.id(release.id)} "${escapeText(release.body.label)}"`
    const share = shareText(bytes, first.bytes)
    return `update from ${from} ${sizeText(way, bytes)}, ${share} of a full download`
  })
  return [`first install ${sizeText(first.way, first.bytes)}`, ...updates]
}

/** Download sizes for `--json`. */
export function downloadData(artifact: Artifact, downloads: Downloads) {
  const first = firstInstall(artifact, downloads.solidBytes)
  return {
    firstInstall: first,
    updates: downloads.updates.map((download) => {
      const { release, treeDigest, patchBytes, chunkBytes } = download
      const { way, bytes } = cheapestUpdate(download)
      const label = release?.body.label ?? null
      const sharePpm = ppmOf(bytes, first.bytes)
      const from = release?.id ?? null
      return { from, label, treeDigest, way, bytes, sharePpm, patchBytes, chunkBytes }
    })
  } satisfies OutputValue
}

export function packLines(out: Output, artifact: Artifact, result: PatchCoreResult): string[] {
  const { platform, tree, patch } = artifact
  const files = pluralize(artifact.entries, 'file')
  const ids = `tree ${out.id(artifact.treeDigest)}  ${platform}  ${files}`
  const size = `${formatSize(artifact.bytes)}  core ${out.id(tree.key)}`
  const patches = patch === null ? 'no patches' : `patches ${out.id(patch.key)}`
  return [`${ids}  ${size}  ${patches}  ota.json ok`, ...downloadLines(out, artifact, result)]
}

/** The pack result for `--json`. */
export function packData(
  artifact: Artifact,
  result: PatchCoreResult,
  details: { path: string; lint: readonly Lint[]; missing: readonly MissingTree[] }
) {
  const { platform, entries, bytes, tree, patch, treeDigest } = artifact
  return {
    treeDigest,
    platform,
    entries,
    bytes,
    core: tree.key,
    blocks: tree.blocks,
    coreBytes: tree.bytes,
    patch: patch === null ? null : { ...patch },
    ...downloadData(artifact, result),
    withoutPatch: details.missing.map(({ base, why }) => ({ from: base.release.id, why })),
    pack: details.path,
    warnings: details.lint.map((warning) => ({ ...warning }))
  } satisfies OutputValue
}

const lints: Readonly<Record<Lint['code'], { readonly reason: string; readonly remedy: string }>> =
  {
    ARCHIVE_INSIDE: {
      reason: 'is an archive, nothing inside can be patched',
      remedy: 'ship its members as files, or store them uncompressed'
    },
    INCOMPRESSIBLE: {
      reason: 'does not compress, so every node downloads it in full',
      remedy: 'ship it uncompressed and unencrypted'
    },
    NOT_DELTA_ABLE: {
      reason: 'has little in common with the last release, so every node downloads it again',
      remedy: 'avoid packers, encryption and embedded build timestamps'
    }
  }

/** Formats a `pack` warning with its remedy. */
export function lintText({ code, path, bytes }: Lint): string {
  const { reason, remedy } = lints[code]
  return `${escapeText(path)} (${formatSize(bytes)}) ${reason}: ${remedy}`
}

function sizeText(way: string, bytes: number): string {
  return `${formatSize(bytes)} (${way === 'solid' ? 'solid stream' : way})`
}

function ppmOf(bytes: number, total: number): number {
  return total === 0 ? PPM : Math.round((bytes / total) * PPM)
}

function shareText(bytes: number, total: number): string {
  const percent = ppmOf(bytes, total) / 10_000
  return percent < 0.1 ? `${percent.toFixed(3)} %` : `${percent.toFixed(1)} %`
}

/** Call it after the result is printed, so that the warning is the last thing on the screen. */
export function warnOfSecrets(out: Output, secrets: readonly SuspectedSecret[]): void {
  if (secrets.length === 0) return
  const lines = secrets.map(({ path, kind }) => `${escapeText(path)} (${kind})`)
  out.warn(
    [
      'POSSIBLE SECRETS in this release. Every node, seed and mirror can read them:',
      ...shorten(out, [...new Set(lines)]).map((line) => `  ! ${line}`),
      'Leave them out with .otaignore or --exclude and pack again. Nodes take secrets from [app] envFile.'
    ].join('\n')
  )
}

export function noteExcluded(out: Output, paths: readonly string[]): void {
  if (paths.length > 0) out.note(`excluded ${shorten(out, paths.map(escapeText)).join(', ')}`)
}

function shorten(out: Output, items: readonly string[]): readonly string[] {
  if (out.options.long || items.length <= shownMax) return items
  return [...items.slice(0, shownMax), `and ${items.length - shownMax} more: --long lists them`]
}

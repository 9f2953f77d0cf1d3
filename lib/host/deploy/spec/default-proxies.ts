/** The peers that a home trusts with forwarding headers, for releases without `trustedProxies`. */
import { join } from 'node:path'
import { toText } from '../../../core/base/bytes.ts'
import { orNull } from '../../../core/base/errors.ts'
import type { Site } from './installation.ts'
import type { RunSpec } from './runspec-format.ts'

export interface DefaultProxies {
  readonly ranges: readonly string[]
  /** Set if they include every address. */
  readonly warning: { readonly text: string; readonly next: string } | null
}

/** Null if the release decides, or the home has no list. */
export async function defaultProxies(
  { disk, home }: Site,
  spec: RunSpec
): Promise<DefaultProxies | null> {
  if (!spec.hold || spec.trustedProxies !== undefined) return null
  const path = join(home.path, 'trusted-proxies')
  const bytes = await orNull(() => disk.read(path))
  if (bytes === null) return null
  const ranges = toText(bytes).match(/\S+/g) ?? []
  const warning = {
    text: 'any client can set X-Forwarded-* headers',
    next: `list only the ranges of your CDN in ${path}, or delete that file if there is no CDN; then restart the node`
  }
  return { ranges, warning: ranges.some((range) => range.endsWith('/0')) ? warning : null }
}

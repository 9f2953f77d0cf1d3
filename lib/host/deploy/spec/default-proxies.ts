/**
 * Before 0.5.0, `hold` passed on every peer's forwarding headers. A home that served an app in that
 * way keeps doing so for releases without `trustedProxies`, because it may be behind a CDN.
 */
import { join } from 'node:path'
import type { Site } from './installation.ts'
import type { RunSpec } from './runspec-format.ts'
import { readRunSpec } from './runspec.ts'
import { orNull } from '../../../core/base/errors.ts'

export const everyPeer: readonly string[] = ['0.0.0.0/0', '::/0']

export const everyPeerWarning = {
  text: 'any client can set X-Forwarded-* headers, as before this node was upgraded',
  next: 'set handover.trustedProxies in ota.json to the ranges of your CDN, or to ["private"]'
} as const

function markerPath({ home }: Site): string {
  return join(home.path, 'trust-all-proxies')
}

/** Must precede other work on the home: it knows an older one by its lack of `manifests`. */
export async function keepDefaultProxies(site: Site): Promise<void> {
  const { disk, home } = site
  const pointer = await home.pointer()
  if (pointer === null || (await disk.stat(join(home.path, 'manifests'))) !== null) return
  // A damaged file or a full disk must not keep the app down.
  const spec = await orNull(() => readRunSpec(disk, home.runSpec(pointer.release)))
  if (spec?.hold === true) await orNull(() => disk.writeDurable(markerPath(site), new Uint8Array()))
}

export async function trustsEveryPeer(site: Site, spec: RunSpec): Promise<boolean> {
  if (!spec.hold || spec.trustedProxies !== undefined) return false
  return (await site.disk.stat(markerPath(site))) !== null
}

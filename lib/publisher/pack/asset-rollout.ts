/** What a release's front-end files mean for its rollout, in which two versions serve. */
import { posix } from 'node:path'
import { assetsIn } from '../../core/artifact/assets.ts'
import type { Manifest } from '../../core/artifact/manifest.ts'
import type { Policy } from '../../core/records/authority/policy.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import { compilePlan, presets } from '../../core/rollout/plan/presets.ts'
import type { FileChanges, FileLine } from '../../core/artifact/diff.ts'

const hashedBundle =
  /(?:[.-](?=[\w-]{0,7}[\dA-Z])[\w-]{8,}|\/(?=\w{0,7}\d)[\w~-]{8,})(?:\.chunk)?\.(?:m?js|css)$/
const browserFolder = /(?:^|\/)(?:assets|static\w*|public|client|browser|www\w*|_astro|js|css)\//
const serverFolder = /(?:^|\/)(?:node_modules|site-packages|gems)\/|\/server\/(?:chunks|assets)\//
const risk = 'during the rollout, a page from one node can name a file that another lacks'

/** Whether a path is that of a script or style sheet that each build names anew. */
export function isHashedBundle(path: string): boolean {
  return hashedBundle.test(path)
}

export function assetWarnings(
  { assets, handover, listen }: OtaJson,
  manifest: Manifest,
  { added, removed }: FileChanges
): readonly string[] {
  const isHeld = handover.proxy === 'hold'
  if (assets !== undefined) {
    const empty = assets.filter((folder) => assetsIn(manifest, folder).length === 0)
    return [
      ...empty.map(({ folder }) => `"assets" names ${folder}, which has no files: was it built?`),
      ...(isHeld || assets.length === 0
        ? []
        : [`"assets" has no effect unless handover.proxy is "hold": ${risk}`])
    ]
  }
  const before = new Set(bundleFolders(removed))
  const folder = bundleFolders(added).find((name) => before.has(name))
  if (folder === undefined || listen.length === 0) return []
  const remedy = `name their folder under "assets" in ota.json${isHeld ? '' : ', and set handover.proxy to "hold"'}`
  return [`assets in ${folder} have new names: ${risk}; ${remedy}`]
}

/**
 * A node can serve a release's assets only once it has downloaded them, so they are not spread over
 * time, unless the plan has a period of its own.
 */
export function withAssetPrefetch(policy: Policy, all: readonly OtaJson[]): Policy {
  const { plan } = policy
  const hasAssets = all.some(
    ({ assets = [], handover }) => assets.length > 0 && handover.proxy === 'hold'
  )
  const isDefault = () =>
    presets.some(
      (name) => compilePlan(name, { nodes: plan.nodes }).plan.prefetchMs === plan.prefetchMs
    )
  return hasAssets && isDefault() ? { ...policy, plan: { ...plan, prefetchMs: 0 } } : policy
}

function bundleFolders(files: readonly FileLine[]): readonly string[] {
  return files
    .filter(({ path }) => isHashedBundle(path))
    .filter(({ path }) => browserFolder.test(path) && !serverFolder.test(path))
    .map(({ path }) => posix.dirname(path))
}

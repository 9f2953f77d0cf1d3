/** Finds the output of the usual front-end builds. */
import { isHashedBundle } from '../pack/asset-rollout.ts'
import { filterAsync, type AppFolder } from './app-folder.ts'
import type { Guess } from './guess.ts'

/** By URL path, the folders in which build tools put its files. */
const usualFolders: Readonly<Record<string, readonly string[]>> = {
  // Vite, React Router, Rails and Phoenix
  '/assets': [
    'dist/assets',
    'dist/client/assets',
    'dist/public/assets',
    'build/client/assets',
    '.output/public/assets',
    'public/assets',
    'priv/static/assets'
  ],
  '/_next/static': ['.next/static'],
  '/_nuxt': ['.output/public/_nuxt'],
  // SvelteKit
  '/_app/immutable': ['build/client/_app/immutable'],
  '/_astro': ['dist/client/_astro', 'dist/_astro'],
  // Create React App and Rsbuild
  '/static': ['build/static', 'dist/static'],
  // Laravel, Vite Ruby and Shakapacker
  '/build': ['public/build'],
  '/vite': ['public/vite'],
  '/packs': ['public/packs']
}
const projects = ['', 'client/', 'frontend/', 'web/', 'ui/']
const maxDepth = 4

export const publicAssetsNote =
  'During a rollout, nodes serve the files under "assets" to anyone, without asking the app. Check their URL paths.'

/** Adds the folders that hold files with hashed names, and the proxy that can serve them. */
export async function withAssets(folder: AppFolder, guess: Guess): Promise<Guess> {
  const { port, assets: known = {}, ...rest } = guess
  const assets: Record<string, string> = {}
  for (const url of new Set([...Object.keys(known), ...Object.keys(usualFolders)])) {
    const usual = projects.flatMap((top) => usualFolders[url]?.map((path) => top + path) ?? [])
    const paths = [known[url] ?? [], usual].flat()
    const [found] = await filterAsync(paths, (path) => hasHashedBundle(folder, path, maxDepth))
    if (found !== undefined) assets[url] = found
  }
  const [first] = Object.values(assets)
  if (first === undefined) return { ...rest, port }
  if (port.tag === 'proxied') {
    const notes = [...guess.notes, publicAssetsNote]
    return { ...rest, assets, port: { ...port, isHttp: true, isAssumed: false }, notes }
  }
  const note = `Pages can lose the assets in ${first} during a rollout. Let the app take its port from PORT, then set "assets" and the proxy "hold".`
  return { ...rest, port, notes: [...guess.notes, note] }
}

async function hasHashedBundle(folder: AppFolder, path: string, depth: number): Promise<boolean> {
  if (depth === 0 || !(await folder.isFolder(path))) return false
  for (const entry of await folder.list(path)) {
    if (isHashedBundle(entry) || (await hasHashedBundle(folder, entry, depth - 1))) return true
  }
  return false
}

import { resolve } from 'node:path'
import type { SessionDeps } from './io.ts'

/** The folders that may hold a release: its download, and the version that the installer shipped. */
export async function installedFolders(
  { store, options: { bundled, running, version } }: SessionDeps,
  { id, label }: { readonly id: string; readonly label: string }
): Promise<readonly string[]> {
  const { current, staged, previous, prefetched } = await store.read()
  const isInstalled = prefetched === id || [current, staged, previous].some((one) => one?.id === id)
  const mayBeBundled = running === undefined ? (version ?? label) === label : running === id
  return [
    ...(isInstalled ? [store.path('versions', id)] : []),
    ...(bundled !== undefined && mayBeBundled ? [resolve(bundled)] : [])
  ]
}

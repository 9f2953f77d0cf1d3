import { findJail, type JailFound } from '../jail/jail.ts'
import { canWatch } from '../netwatch/probe.ts'
import type { RehearsalOptions } from './rehearsal.ts'

/**
 * Lazily detects and caches the jail and the egress monitoring mode. A failed jail lookup is
 * retried, because its cause may have been fixed.
 */
export function shadowMeans(path?: string): Pick<RehearsalOptions, 'jail' | 'watches'> {
  let jail: Promise<JailFound> | null = null
  let mode: ReturnType<RehearsalOptions['watches']> | null = null
  return {
    async jail() {
      jail ??= findJail({ kinds: ['unshare'], ...(path === undefined ? {} : { path }) })
      const found = await jail
      if (found.tag === 'none') jail = null
      return found
    },
    async watches(found) {
      mode ??= canWatch(found, 'full').then(async (isFull) => {
        if (isFull) return 'full'
        return (await canWatch(found, 'count')) ? 'count' : null
      })
      return await mode
    }
  }
}

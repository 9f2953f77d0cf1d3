import { findJail, type JailLookup } from '../../sandbox/jail/jail.ts'
import { canMonitorEgress } from '../../sandbox/egress/probe.ts'
import type { RehearsalOptions } from './options.ts'

/**
 * Lazily detects and caches the jail and the egress monitoring mode. A failed jail lookup is
 * retried, because its cause may have been fixed.
 */
export function shadowCapabilities(path?: string): Pick<RehearsalOptions, 'jail' | 'watches'> {
  let jail: Promise<JailLookup> | null = null
  let mode: ReturnType<RehearsalOptions['watches']> | null = null
  return {
    async jail() {
      jail ??= findJail({ kinds: ['unshare'], ...(path === undefined ? {} : { path }) })
      const found = await jail
      if (found.tag === 'none') jail = null
      return found
    },
    async watches(found) {
      mode ??= canMonitorEgress(found, 'full').then(async (isFull) => {
        if (isFull) return 'full'
        return (await canMonitorEgress(found, 'count')) ? 'count' : null
      })
      return await mode
    }
  }
}

import * as fs from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isOtaError } from '../../../core/base/errors.ts'
import type { Jail } from '../jail/jail.ts'
import { nodeMounts } from '../jail/node-mounts.ts'
import { packageMounts, pathInJail } from '../jail/package-mounts.ts'
import { runJailSession } from '../jail/session.ts'
import type { EgressMonitorOptions } from './monitor.ts'

const timeMs = 20_000

/**
 * Tests with one packet whether this host can observe outbound traffic in a jail (a sandbox without a
 * network). Mode `full` records destinations, and `count` only counts packets.
 */
export async function canMonitorEgress(
  jail: Jail,
  mode: EgressMonitorOptions['how']
): Promise<boolean> {
  const scratch = await fs.mkdtemp(join(tmpdir(), 'upswell-watch-'))
  let isSeen = false
  try {
    const node = await nodeMounts()
    const job = {
      argv: [node.own, pathInJail(new URL('./probe-main.js', import.meta.url)), mode],
      cwd: '/tmp',
      readOnly: [...node.places, ...(await packageMounts(scratch))],
      writable: [],
      env: new Map([['PATH', node.path]]),
      tmpBytes: 1 << 20,
      links: [],
      overlays: [],
      network: mode === 'full' ? ('everything' as const) : ('loopback' as const),
      signal: AbortSignal.timeout(timeMs)
    }
    await runJailSession(jail, job, {
      onBegin: () => undefined,
      onLine: (line) => {
        isSeen ||= line === 'seen'
      }
    })
    return isSeen
  } catch (error) {
    if (isOtaError(error, 'CANNOT_BUILD')) return false
    throw error
  } finally {
    await fs.rm(scratch, { recursive: true, force: true })
  }
}

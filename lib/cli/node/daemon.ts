import type { Log } from '../../base/ports.ts'
import { launchedUser } from './config/launched-user.ts'
import type { NodeConfig } from './config/schema.ts'
import { localApp } from './config/local.ts'
import { Parts, readGround } from './ground.ts'
import { OwnNetwork } from './own/network.ts'
import { openParts } from './parts/open.ts'

/**
 * The daemon of one home: makes the real things and hands them to the conductor. The app runs
 * before the network is touched. Resolves when `signal` fires or something broke for good; rejects
 * with what broke.
 */
export async function runDaemon(
  home: string,
  config: NodeConfig,
  given: {
    readonly log: Log
    readonly signal: AbortSignal
    readonly rest: readonly string[] | null
    /** The keys that the operator set. */
    readonly origins: ReadonlyMap<string, string>
  }
): Promise<void> {
  const { log, signal, rest } = given
  const ground = await readGround(home, config, log)
  const broken = new AbortController()
  const end = (error: unknown): void => broken.abort(error)
  const local = localApp(config, rest, given.origins)
  const self = new OwnNetwork(home, config, log)
  const user = await launchedUser(home, config.app.user)
  const parts = new Parts(async (own) => {
    await openParts(ground, {
      own,
      local,
      end,
      machine: { user },
      self: async () => await self.view()
    })
    own(self)
    await self.open()
  })
  try {
    await parts.ready()
    await Promise.race([aborted(broken.signal), aborted(signal)])
    broken.signal.throwIfAborted()
  } finally {
    await parts.close()
  }
}

/** Resolves at the signal. */
export async function aborted(signal: AbortSignal): Promise<void> {
  if (signal.aborted) return
  await new Promise<void>((resolve) => {
    signal.addEventListener('abort', () => resolve(), { once: true })
  })
}

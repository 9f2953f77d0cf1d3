import type { SpawnOrder } from '../../launcher/types.ts'
import { spawnOrder } from '../spec/environment.ts'
import type { Installation } from '../spec/installation.ts'

/** The launcher's complete order for a plain process, which a runner can then rewrite. */
export function launchOrder({ spec, gen, paths }: Installation, mode: 'live' | 'wait'): SpawnOrder {
  const { level, watchdogMs, limits, hold, passes, listen, trustedProxies } = spec
  const sockets = passes ? listen.map(({ name, spares }) => ({ name, spares })) : []
  const pass = { level, mode, sockets, watchdogMs }
  return { ...spawnOrder(spec, gen, paths), hold, pass, limits, trustedProxies }
}

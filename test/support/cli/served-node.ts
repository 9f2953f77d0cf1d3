/** An in-process node behind a real control socket. */
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { TestContext } from 'brittle'
import { HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import type { ControlDeps } from '../../../lib/daemon/control/deps.ts'
import { createControlHandlers } from '../../../lib/daemon/control/handlers.ts'
import { zoneOffset } from '../../../lib/host/config/time-zone.ts'
import { ControlServer } from '../../../lib/net/control/server.ts'
import type { Failure } from '../../../lib/host/deploy/diagnostics/failure-store.ts'
import { socketPath } from '../../../lib/host/launcher/unix-socket.ts'
import type { Release } from '../../../lib/core/records/authority/release.ts'
import type { Statement } from '../../../lib/core/records/authority/statement.ts'
import { readPolicyFile } from '../../../lib/core/rollout/plan/read-policy-file.ts'
import { openNode, type NodeHarness } from '../daemon/node-harness.ts'
import { foundNetwork, makeRelease, nodePair, signRelease } from '../core/statements.ts'

/** An open network signed with test keys. */
export const network = foundNetwork({ membership: 'open' })
const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 1 })

export function release(seq: number, fields: Partial<Release> = {}): Statement {
  const body = makeRelease(network.id, { seq, label: `${seq}.0.0`, policy, ...fields })
  return signRelease(network.id, body)
}

const first = release(1)
export const second = release(2)

/**
 * Starts a node that runs the first release and knows of the second, and serves its control socket.
 */
export async function serveNode(
  t: TestContext,
  home: string,
  failures: readonly Failure[] = [],
  more: Partial<ControlDeps> = {}
): Promise<NodeHarness> {
  const windows = [{ days: 127, startMinute: 120, lengthMs: 3 * HOUR, tz: 'Europe/Berlin' }]
  const box = await openNode(t, network, { wants: { windows, zone: zoneOffset } })
  await box.deliver(network.first, first)
  await box.node.attach()
  await box.run(20 * MINUTE)
  await box.deliver(second)
  await box.run(MINUTE)
  const { authority, pool } = box
  const deps = {
    clock: box.clock,
    identity: { pair: nodePair(1), membership: null },
    authority,
    pool,
    store: { feeds: () => [] },
    gossip: {
      peers: () => [],
      search: () => undefined,
      searchStep: 0,
      relayAddress: () => null,
      behind: () => null
    },
    mirrors: { views: () => [] },
    self: async () => await Promise.resolve(null),
    quit: async ({ keep }: { readonly keep: boolean }) =>
      await Promise.resolve(keep ? 4_711 : null),
    params: async () => await Promise.resolve(null),
    machine: async () =>
      await Promise.resolve({
        user: null,
        overridden: false,
        limits: null,
        shadow: [],
        failures,
        params: null
      })
  }
  const control = createControlHandlers(
    box.node,
    { ...deps, ...more },
    {
      importBundle: unsupported,
      exportBundle: unsupported
    }
  )
  await mkdir(join(home, 'run'), { recursive: true })
  const server = new ControlServer(control, socketPath(join(home, 'run'), 'ctl.sock'))
  await server.ready()
  t.teardown(() => server.close())
  return box
}

async function unsupported(): Promise<never> {
  return await Promise.reject(new Error('no files here'))
}

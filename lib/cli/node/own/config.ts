import { join, resolve } from 'node:path'
import { noLocalApp, type LocalApp } from '../../../host/app/runspec.ts'
import type { NodeConfig } from '../config/schema.ts'

/**
 * The configuration of the daemon's own network: what `[self]` says, and of the rest what is true
 * of the machine and its operator. Nothing of the app's applies.
 */
export function ownConfig(home: string, config: NodeConfig): NodeConfig {
  const { self, swarm, mirrors, limits, app, hooks, policy } = config
  // a port that was fixed is the app's network's
  const dataPort = swarm.dataPort === 'off' ? 'off' : 'any'
  return {
    network: self.network,
    invite: self.invite === null ? null : resolve(home, self.invite),
    slot: self.slot,
    level: self.level,
    channel: self.channel,
    app: { ...app, user: null },
    // no daemon is ended for the sake of a comparison
    policy: { ...policy, attest: 0, build: false, tier: 0, shamRestart: 'no' },
    swarm: { ...swarm, port: 0, dataPort, rendezvous: false, peers: self.peers },
    // a neighbour keeps the network of its own daemon in the same place
    mirrors: { urls: self.mirrors, homes: mirrors.homes.map((other) => join(other, 'self')) },
    limits,
    hooks,
    self: { ...self, network: null, invite: null }
  }
}

/** A daemon is tried by running, not in a jail: it has a network and a launcher to speak to. */
export const ownApp: LocalApp = {
  ...noLocalApp,
  handover: 'exclusive',
  shadow: 'off',
  phoneHome: 'off'
}

import { join, resolve } from 'node:path'
import { noLocalApp, type LocalApp } from '../../host/deploy/spec/runspec.ts'
import type { NodeConfig } from '../../host/config/schema.ts'

/**
 * Derives the self-update network's configuration from `[self]` and the machine-wide settings.
 * App-specific settings do not apply.
 */
export function selfUpdateConfig(home: string, config: NodeConfig): NodeConfig {
  const { self, swarm, mirrors, limits, app, hooks, policy } = config
  // A fixed port is already in use by the app's network.
  const dataPort = swarm.dataPort === 'off' ? 'off' : 'any'
  // This network's publisher need not be the operator.
  const status = policy.status === 'off' ? 'off' : 'anonymous'
  return {
    name: null,
    network: self.network,
    invite: self.invite === null ? null : resolve(home, self.invite),
    slot: self.slot,
    level: self.level,
    channel: self.channel,
    app: { ...app, user: null },
    // Never restart the daemon just to serve as a control.
    policy: {
      ...policy,
      attest: 0,
      build: false,
      tier: 0,
      shamRestart: 'no',
      status,
      shareFailures: 'off'
    },
    swarm: { ...swarm, port: 0, dataPort, rendezvous: false, relay: false, peers: self.peers },
    // Other homes also keep their self-update network in `self`.
    mirrors: { urls: self.mirrors, homes: mirrors.homes.map((other) => join(other, 'self')) },
    limits,
    hooks,
    self: { ...self, network: null, invite: null }
  }
}

/** A daemon gets a trial but no shadow, because it needs the network and the launcher. */
export const daemonAppSettings: LocalApp = {
  ...noLocalApp,
  handover: 'exclusive',
  shadow: 'off',
  phoneHome: 'off'
}

import { resolve } from 'node:path'
import type { ConfigLayer } from '../../host/config/layers.ts'
import type { Flags } from '../shared/flags.ts'

/** `all` undoes an earlier selection. */
function selection(names: readonly string[]): readonly string[] {
  return names.includes('all') ? [] : names
}

/** The settings that the flags of `run` give. Those of absent flags are undefined. */
export function flagsToLayer(flags: Flags): ConfigLayer {
  const bootstrap = flags.text('bootstrap')
  const isKeyword = bootstrap === 'public' || bootstrap === 'none'
  const peers = flags.commaList('peers')
  const listen = flags.list('listen')
  const allowed = flags.list('allow-activate')
  const mirrors = flags.list('mirror')
  const invite = flags.text('invite')
  return {
    network: flags.text('network') ?? undefined,
    invite: invite === null ? undefined : resolve(invite),
    slot: flags.count('slot', 0, 65_535) ?? undefined,
    level: flags.choice('level', ['auto', 'stage', 'notify']) ?? undefined,
    name: flags.text('name') ?? undefined,
    channel: flags.text('channel') ?? undefined,
    app: {
      listen: listen.length === 0 ? undefined : listen,
      processes: flags.has('processes') ? selection(flags.commaList('processes')) : undefined,
      allowActivate: allowed.length === 0 ? undefined : allowed
    },
    mirrors: { urls: mirrors.length === 0 ? undefined : mirrors },
    swarm: {
      host: flags.text('host') ?? undefined,
      port: flags.count('port', 0, 65_535) ?? undefined,
      tcp: flags.count('tcp', 0, 65_535) ?? undefined,
      peers: peers.length === 0 ? undefined : peers,
      bootstrap: bootstrap === null || isKeyword ? (bootstrap ?? undefined) : bootstrap.split(','),
      relay: flags.has('relay') ? true : undefined,
      relayThrough: flags.has('relay-through') ? flags.commaList('relay-through') : undefined,
      rendezvous: flags.has('rendezvous') ? true : undefined
    }
  }
}

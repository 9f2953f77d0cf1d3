/** Flag definitions for `ota-publish` commands. */
import type { FlagTable } from '../shared/flags.ts'

const swarmFlags: FlagTable = {
  peers: { type: 'list' },
  bootstrap: { type: 'text' },
  host: { type: 'text' },
  port: { type: 'text' }
}

/** Flags of commands that go online. */
export const networkFlags: FlagTable = { ...swarmFlags, invite: { type: 'text' } }
const addressFlags: FlagTable = { ...swarmFlags, advertise: { type: 'text' } }

/** Flags for signing with a key file or an external signer. */
export const signerFlags: FlagTable = {
  'passphrase-fd': { type: 'text' },
  'sign-with': { type: 'text' }
}

export const initFlags: FlagTable = {
  name: { type: 'text' },
  memory: { type: 'text' },
  card: { type: 'list' },
  root: { type: 'text' },
  release: { type: 'text' },
  brake: { type: 'text' },
  beacon: { type: 'list' },
  draw: { type: 'list' },
  builder: { type: 'list' },
  attest: { type: 'text' },
  enroller: { type: 'list' },
  open: { type: 'switch' },
  access: { type: 'text' },
  expires: { type: 'text' },
  'allow-split': { type: 'switch' },
  solo: { type: 'switch' },
  slots: { type: 'text' },
  ...addressFlags,
  key: { type: 'text' },
  ...signerFlags,
  output: { type: 'text', short: 'o' }
}

export const inviteFlags: FlagTable = {
  slots: { type: 'text' },
  label: { type: 'list' },
  until: { type: 'text' },
  vote: { type: 'switch' },
  weight: { type: 'text' },
  'no-addresses': { type: 'switch' },
  ...addressFlags,
  key: { type: 'text' },
  ...signerFlags,
  output: { type: 'text', short: 'o' }
}

/** Flags of commands that publish with a single signature. */
const reachFlags: FlagTable = {
  ...signerFlags,
  alone: { type: 'switch' },
  reach: { type: 'text' },
  ...networkFlags
}

/** Adds `--key` to choose among local keys. */
const aloneFlags: FlagTable = { key: { type: 'text' }, ...reachFlags }

export const brakeFlags: FlagTable = {
  reason: { type: 'text' },
  for: { type: 'text' },
  ...aloneFlags
}

/** Flags of `pack` for bundling source. */
export const sourceFlags: FlagTable = {
  source: { type: 'text' },
  git: { type: 'text' },
  tag: { type: 'text' },
  into: { type: 'text' }
}

export const attestFlags: FlagTable = {
  build: { type: 'text' },
  signatures: { type: 'text' },
  exclude: { type: 'list' },
  recipe: { type: 'switch' },
  platform: { type: 'text' },
  dispute: { type: 'switch' },
  ...aloneFlags
}

export const revokeFlags: FlagTable = {
  key: { type: 'text' },
  ...signerFlags,
  seeds: { type: 'text' },
  alone: { type: 'switch' },
  ...networkFlags
}

export const endorseFlags: FlagTable = {
  for: { type: 'text' },
  'take-back': { type: 'switch' },
  ...reachFlags
}

export const beaconFlags: FlagTable = {
  key: { type: 'text' },
  every: { type: 'text' },
  ...signerFlags,
  ...networkFlags
}

export const reviewFlags: FlagTable = {
  build: { type: 'list' },
  signatures: { type: 'text' },
  exclude: { type: 'list' },
  platform: { type: 'text' }
}

export const signFlags: FlagTable = {
  key: { type: 'text' },
  append: { type: 'switch' },
  ...signerFlags,
  output: { type: 'text', short: 'o' },
  ...reviewFlags
}

/** Includes the `sign` flags, because `watch` can sign an abort after a halt. */
export const watchFlags: FlagTable = { once: { type: 'switch' }, ...signFlags, ...networkFlags }

export const commitFlags: FlagTable = {
  seeds: { type: 'text' },
  alone: { type: 'switch' },
  drop: { type: 'list' },
  ...networkFlags
}

export const seedFlags: FlagTable = {
  mirror: { type: 'text' },
  upload: { type: 'text' },
  ...networkFlags
}

export const exportFlags: FlagTable = {
  output: { type: 'text', short: 'o' },
  mirror: { type: 'text' }
}

export const rehearseFlags: FlagTable = {
  nodes: { type: 'text' },
  plan: { type: 'text' },
  base: { type: 'text' },
  effect: { type: 'text' },
  partition: { type: 'text' },
  offline: { type: 'text' },
  liars: { type: 'text' },
  traffic: { type: 'text' },
  tiers: { type: 'text' },
  shadows: { type: 'text' },
  runs: { type: 'text' },
  seed: { type: 'text' },
  html: { type: 'text' }
}

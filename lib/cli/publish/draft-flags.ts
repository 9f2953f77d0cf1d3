import type { FlagTable } from '../shared/flags.ts'
import { networkFlags, signerFlags } from './flags.ts'

/** Flags of commands that write a draft, or the pack it is made from. */
const output: FlagTable = { output: { type: 'text', short: 'o' } }

export const packFlags: FlagTable = {
  platform: { type: 'text' },
  'patch-from': { type: 'list' },
  'patch-memory': { type: 'text' },
  compression: { type: 'text' },
  'no-patches': { type: 'switch' },
  signatures: { type: 'text' },
  exclude: { type: 'list' },
  ...output
}

export const proposeFlags: FlagTable = {
  channel: { type: 'text' },
  kind: { type: 'text' },
  plan: { type: 'text' },
  nodes: { type: 'text' },
  label: { type: 'text' },
  supersedes: { type: 'text' },
  fixes: { type: 'text' },
  floor: { type: 'text' },
  draw: { type: 'text' },
  seq: { type: 'text' },
  notes: { type: 'text' },
  ...networkFlags,
  ...output
}

const publishFlags: FlagTable = {
  ...proposeFlags,
  ...signerFlags,
  key: { type: 'text' },
  wait: { type: 'switch' },
  seeds: { type: 'text' },
  alone: { type: 'switch' },
  again: { type: 'switch' }
}
export const releaseFlags: FlagTable = {
  ...packFlags,
  ...publishFlags,
  pack: { type: 'list' },
  'allow-secret': { type: 'list' },
  'allow-secrets': { type: 'switch' }
}
/** Flags of `promote` and `rollback`. */
export const republishFlags: FlagTable = {
  ...publishFlags,
  to: { type: 'text' },
  force: { type: 'switch' }
}

/** Flags shared by the commands that draft a trust. */
const draftFlags: FlagTable = {
  need: { type: 'list' },
  feed: { type: 'list' },
  number: { type: 'text' },
  'raise-epoch': { type: 'switch' },
  protocol: { type: 'text' },
  expires: { type: 'text' },
  'allow-split': { type: 'switch' },
  ...output
}
export const trustFlags: FlagTable = {
  add: { type: 'list' },
  drop: { type: 'list' },
  ...draftFlags
}
export const rotateFlags: FlagTable = {
  add: { type: 'text' },
  drop: { type: 'text' },
  ...draftFlags
}
export const revokeKeyFlags: FlagTable = draftFlags

export const pauseFlags: FlagTable = {
  reason: { type: 'text' },
  ...output
}
export const abortFlags: FlagTable = { ...pauseFlags, floor: { type: 'text' } }
export const widenFlags: FlagTable = { ...pauseFlags, to: { type: 'text' } }
export const resumeFlags: FlagTable = {
  ...pauseFlags,
  lift: { type: 'list' },
  exclude: { type: 'list' },
  ...networkFlags
}

export const announceFlags: FlagTable = {
  notice: { type: 'text' },
  share: { type: 'text' },
  censuses: { type: 'text' },
  ...output
}
export const dateFlags: FlagTable = {
  at: { type: 'text' },
  'at-counter': { type: 'text' },
  'if-short': { type: 'text' },
  force: { type: 'switch' },
  ...output,
  ...networkFlags
}
export const cancelFlags: FlagTable = { force: { type: 'switch' }, ...output }
export const eraShowFlags: FlagTable = networkFlags

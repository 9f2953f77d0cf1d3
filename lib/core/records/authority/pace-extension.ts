/**
 * Reads and sets the optional flags and values (extensions) of a release's policy that affect how fast it
 * rolls out. Older nodes ignore them. A rollout proceeds in stages, each of which is observed for a bake time
 * before it widens to the next. A node's turn is the time from which it may install the release.
 */

import { encodeWhole } from '../codec/codec.ts'
import type { Ext } from '../codec/collections.ts'
import { ms } from '../codec/primitives.ts'
import { readPolicyExtension } from './approval-extensions.ts'
import type { Policy } from './policy.ts'
import { policyTags } from './statement-body.ts'

/** Whether a stage widens as soon as its nodes have measured enough clean traffic. */
export function isPaced({ ext }: Pick<Policy, 'ext'>): boolean {
  return hasTag(ext, policyTags.pace)
}

/** Older nodes ignore the flag, and wait for each stage's full bake time. */
export function withPace(ext: readonly Ext[]): readonly Ext[] {
  return withTag(ext, policyTags.pace)
}

/** Whether one node goes first, and upgrades run the release command if there is one. */
export function runsReleaseCommand({ ext }: Pick<Policy, 'ext'>): boolean {
  return hasTag(ext, policyTags.releaseCommand)
}

export function withReleaseCommand(ext: readonly Ext[]): readonly Ext[] {
  return withTag(ext, policyTags.releaseCommand)
}

/** Whether every node's turn is now. A plan can say so, and so can a `widen`. */
export function isImmediate({ ext }: Pick<Policy, 'ext'>): boolean {
  return hasTag(ext, policyTags.immediate)
}

export function withImmediate(ext: readonly Ext[]): readonly Ext[] {
  return withTag(ext, policyTags.immediate)
}

/** Whether the stages suit programs that are rarely online. Older nodes see a staged plan. */
export function isIntermittent({ ext, plan }: Pick<Policy, 'ext' | 'plan'>): boolean {
  return !plan.small && hasTag(ext, policyTags.intermittent)
}

export function withIntermittent(ext: readonly Ext[]): readonly Ext[] {
  return withTag(ext, policyTags.intermittent)
}

/** Whether failures block the rollout until the signers act, in a network without invites. */
export function hasLastingBlock({ ext }: Pick<Policy, 'ext'>): boolean {
  return hasTag(ext, policyTags.lastingHold)
}

export function withLastingBlock(ext: readonly Ext[]): readonly Ext[] {
  return withTag(ext, policyTags.lastingHold)
}

/** Whether each node runs the `verify` command of `ota.json` against the release. */
export function hasVerify({ ext }: Pick<Policy, 'ext'>): boolean {
  return hasTag(ext, policyTags.verify)
}

export function withVerify(ext: readonly Ext[]): readonly Ext[] {
  return withTag(ext, policyTags.verify)
}

/**
 * Whether `ota.json` has `verify.peer`, or a metric whose fall is bad and which so shows that the app works.
 * These checks are `active` if the release before it has them too. Nodes take the checks from `ota.json`
 * itself; this flag serves to estimate a rollout's duration and to decide how long to wait.
 */
export function workChecksOf({ ext }: Pick<Policy, 'ext'>): 'none' | 'declared' | 'active' {
  const bytes = ext.find(({ tag }) => tag === policyTags.workChecks)?.bytes
  if (bytes === undefined) return 'none'
  return bytes[0] === 1 ? 'active' : 'declared'
}

export function withWorkChecks(ext: readonly Ext[], isActive: boolean): readonly Ext[] {
  return withTag(ext, policyTags.workChecks, Uint8Array.of(Number(isActive)))
}

/** Whether the release ends every earlier rollout, and must first work on one node. */
export function isHotfix({ ext }: Pick<Policy, 'ext'>): boolean {
  return hasTag(ext, policyTags.hotfix)
}

export function withHotfix(ext: readonly Ext[]): readonly Ext[] {
  return withTag(ext, policyTags.hotfix)
}

/** Whether the release is a rollback that stops at the first node on which it fails most requests. */
export function isCheckedRollback({ ext }: Pick<Policy, 'ext'>): boolean {
  return hasTag(ext, policyTags.checkedRollback)
}

export function withCheckedRollback(ext: readonly Ext[]): readonly Ext[] {
  return withTag(ext, policyTags.checkedRollback)
}

/** The least time for which the first stage is observed, whatever its results. 0 if there is none. */
export function firstStageOf({ ext }: Pick<Policy, 'ext'>): number {
  const value = readPolicyExtension(ext, policyTags.firstStage, ms)
  return typeof value === 'number' ? value : 0
}

export function withFirstStage(ext: readonly Ext[], leastMs: number): readonly Ext[] {
  return withTag(ext, policyTags.firstStage, encodeWhole(ms, leastMs, 'firstStage'))
}

/** Whether nodes must expect a member to go first even if they see none, as members are often offline. */
export function hasTesters({ ext }: Pick<Policy, 'ext'>): boolean {
  return hasTag(ext, policyTags.testers)
}

export function withTesters(ext: readonly Ext[]): readonly Ext[] {
  return withTag(ext, policyTags.testers)
}

function hasTag(ext: readonly Ext[], tag: number): boolean {
  return ext.some((item) => item.tag === tag)
}

function withTag(
  ext: readonly Ext[],
  tag: number,
  bytes: Ext['bytes'] = new Uint8Array(0)
): readonly Ext[] {
  const others = ext.filter((item) => item.tag !== tag)
  return [...others, { tag, bytes }].toSorted((a, b) => a.tag - b.tag)
}

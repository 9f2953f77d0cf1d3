/**
 * The operator's overrides on one node, and the policy that they give a rollout decision: a hold (no
 * upgrades), a pin (only one release), skipped releases, the options of `apply`, and labels.
 */

import type { Bytes } from '../../../core/base/bytes.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import { fromZ32 } from '../../../core/trust/z32.ts'
import type { NodeOptions } from '../dependencies.ts'
import type { OperatorPolicy } from '../../../core/rollout/state/input.ts'

/** The expiry of a hold (null: none) and the operator's reason. */
export interface HoldOptions {
  readonly untilMs: number | null
  readonly reason: string
}

export interface ApplyOptions {
  readonly now: boolean
  readonly skipWindow: boolean
  /** The stop needs no turn among the members of a cluster. */
  readonly force?: boolean
}

/** The operator's overrides, stored as a journal note so that they survive restarts. */
export interface OperatorOverrides {
  /** The hold's expiry and reason. `CutoverState.held` says whether it is active. */
  readonly hold: HoldOptions | null
  /** A z32 release id, as are the entries of the lists below. */
  readonly pinned: string | null
  readonly skipped: readonly string[]
  /** Releases approved with `apply --now`, which install out of turn. */
  readonly now: readonly string[]
  readonly skipWindow: readonly string[]
  readonly labels: Readonly<Record<string, string>>
}

export const noOverrides: OperatorOverrides = {
  hold: null,
  pinned: null,
  skipped: [],
  now: [],
  skipWindow: [],
  labels: {}
}

/** Removes the `apply` options of a release once it is installed. */
export function afterInstall(
  overrides: OperatorOverrides,
  release: string | null
): OperatorOverrides {
  if (release === null) return overrides
  const now = overrides.now.filter((name) => name !== release)
  const skipWindow = overrides.skipWindow.filter((name) => name !== release)
  const isSame =
    now.length === overrides.now.length && skipWindow.length === overrides.skipWindow.length
  return isSame ? overrides : { ...overrides, now, skipWindow }
}

/** Appends or removes `name`. Returns the same array if nothing changes. */
export function toggleEntry(list: readonly string[], name: string, on: boolean): readonly string[] {
  if (list.includes(name) === on) return list
  return on ? [...list, name] : list.filter((entry) => entry !== name)
}

/** A release that this host cannot run, and the reason. */
export interface IneligibleRelease {
  readonly release: string
  readonly text: string
}

/** Combines configuration and overrides into the operator policy for a decision. */
export function buildOperatorPolicy(
  options: NodeOptions,
  overrides: OperatorOverrides,
  unfit: readonly IneligibleRelease[]
): OperatorPolicy {
  return {
    windows: options.windows ?? [],
    zone: options.zone ?? (() => null),
    urgentWaits: options.urgentWaits ?? false,
    skipWindow: decodeIds(overrides.skipWindow),
    consent: options.consent ?? 'none',
    approvesMajor: options.approvesMajor ?? false,
    minAgeMs: options.minAgeMs ?? 0,
    jitterMs: options.jitterMs ?? 0,
    holdText: overrides.hold?.reason ?? '',
    unfit: unfit.map(({ release, text }) => ({ release: fromZ32(release), text }))
  }
}

export function decodeIds(names: readonly string[]): readonly Bytes[] {
  return names.map((name) => fromZ32(name))
}

/** When the active hold expires; null if it is indefinite or there is none. */
export function holdEndMs({ held }: CutoverState, { hold }: OperatorOverrides): number | null {
  return held ? (hold?.untilMs ?? null) : null
}

import { OtaError } from '../../../core/base/errors.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'

/** Host operations needed to manage eras. */
export interface EraPorts {
  /** The eras listed in a release's `ota.json`; null if its tree is not on disk. */
  readonly supportedBy: (release: string) => Promise<readonly string[] | null>
  /** The counters last reported by the app. */
  readonly counters: () => Promise<Readonly<Record<string, number>>>
  /** Sends the app the full era list and the lines that changed. */
  readonly notifyApp: (list: readonly string[], changes: readonly string[]) => Promise<void>
}

/** Throws `ERA_UNSUPPORTED` if an active era forbids the release. */
export function assertNotSuspended(
  { suspended }: Pick<CutoverState, 'suspended'>,
  release: string
): void {
  if (!suspended.includes(release)) return
  const text = 'the previous version does not support an era that is in force'
  throw new OtaError('ERA_UNSUPPORTED', text)
}

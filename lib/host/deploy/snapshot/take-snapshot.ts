import type { Clock } from '../../../core/base/ports.ts'
import { SECOND } from '../../../core/base/units.ts'
import { copyState, type CopyOptions, type CopyResult, unavailable } from './copy-state.ts'

/** Pauses and resumes the disk writes of a level 2 app. */
export interface Freezer {
  /** Sends `OTA=freeze`; true if the app confirmed in time. */
  freeze(): Promise<boolean>
  /** `OTA=thaw`; also sent after an unconfirmed freeze. */
  thaw(): Promise<void>
}

/** An app thaws by itself after this long, so a slower copy is inconsistent. */
const frozenMs = SECOND

/**
 * `crash`: taken while the app ran, as after a crash; `freeze`: taken while it was frozen; `still`:
 * the app was not running.
 */
export type Consistency = 'crash' | 'freeze' | 'still'

export type Snapshot = CopyResult & { readonly consistency: Consistency; readonly ms: number }

export interface SnapshotOptions extends Omit<CopyOptions, 'isSourceStable'> {
  readonly asked: 'crash' | 'freeze'
  /** Null: the app does not run. */
  readonly app: Freezer | null
}

/**
 * Copies state as `state.snapshot` requests. An unconfirmed or expired freeze gives `unavailable`,
 * because the release depends on that consistency.
 */
export async function takeSnapshot(
  clock: Clock,
  from: string,
  into: string,
  options: SnapshotOptions
): Promise<Snapshot> {
  const { asked: mode, app, ...rest } = options
  const start = clock.steadyMs()
  const done = (consistency: Consistency, result: CopyResult): Snapshot => ({
    ...result,
    consistency,
    ms: Math.round(clock.steadyMs() - start)
  })
  if (app === null)
    return done('still', await copyState(from, into, { ...rest, isSourceStable: true }))
  if (mode === 'crash')
    return done('crash', await copyState(from, into, { ...rest, isSourceStable: false }))
  try {
    if (!(await app.freeze()))
      return done('crash', unavailable('the app did not confirm the freeze'))
    const frozen = clock.steadyMs()
    const result = await copyState(from, into, { ...rest, isSourceStable: false })
    const took = Math.round(clock.steadyMs() - frozen)
    if (result.tag === 'unavailable' || took <= frozenMs) return done('freeze', result)
    return done('crash', unavailable(`the copy took ${took} ms, but a freeze lasts ${frozenMs} ms`))
  } finally {
    await app.thaw()
  }
}

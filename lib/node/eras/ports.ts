import { OtaError } from '../../base/errors.ts'
import type { State } from '../../cutover/state.ts'

/** What eras need of the machine. */
export interface EraPorts {
  /** Eras that a release supports by its `ota.json`; null: its tree is not here to say. */
  readonly supportedBy: (release: string) => Promise<readonly string[] | null>
  /** Counters as the running app told them last. */
  readonly counters: () => Promise<Readonly<Record<string, number>>>
  /** Tells apps what has begun and what is to come: the whole list, and the lines that are new. */
  readonly tell: (list: readonly string[], news: readonly string[]) => Promise<void>
}

/** Throws `ERA_UNSUPPORTED` for a version that would be stopped as soon as it ran. */
export function refuseParked({ parked }: Pick<State, 'parked'>, release: string): void {
  if (!parked.includes(release)) return
  const text = 'the previous version does not support an era that is in force'
  throw new OtaError('ERA_UNSUPPORTED', text)
}

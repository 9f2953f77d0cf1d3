import type { UpdaterEvent, UpdaterOptions } from './types.ts'
import type { VersionStore } from './version-store.ts'

export interface SessionDeps {
  readonly store: VersionStore
  readonly options: UpdaterOptions
  readonly emit: (event: UpdaterEvent) => void
}

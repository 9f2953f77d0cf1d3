import type { HardHistory, networkKinds } from '../../support/histories/hardships.ts'
import type { searches } from './searches.ts'

export type Selector = (history: HardHistory) => boolean

export interface Mutant {
  readonly description: string
  /** A file below `dist/lib`, text that occurs there once, and what replaces it. */
  readonly edits: readonly (readonly [file: string, from: string, to: string])[]
  /** Selects the histories that could show the fault, so that the search is short. */
  readonly suits?: Selector
  /** The seeded search that must find it, in place of the histories of releases. */
  readonly search?: keyof typeof searches
  /** The kind of network in which the histories are played. By default it is private. */
  readonly network?: (typeof networkKinds)[number]
  /** Whether it is searched for among the histories of clusters. */
  readonly needsCluster?: boolean
}

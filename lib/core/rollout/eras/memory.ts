/**
 * What a node stores about eras: changes of the app's behaviour that all nodes make at the same time. Kept
 * apart from the file format, so that public types load no package.
 */
import type { EraPlan } from './plans.ts'
import type { LockInState } from './lock-in.ts'

export interface EraMemory {
  readonly v: 1
  readonly eras: readonly StoredEra[]
}

/** Persisted so that an era never begins twice and never ends. */
export interface StoredEra extends LockInState {
  readonly plan: EraPlan
  /** When the era began on this node, in unix ms, or null. */
  readonly begunMs: number | null
}

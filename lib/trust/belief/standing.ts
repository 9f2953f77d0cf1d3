import type { Bytes } from '../../base/bytes.ts'
import type { Code } from '../../base/codes.ts'
import type { Chain, Checkpoint } from './chain.ts'
import type { AnyKnown } from './known.ts'
import type { Count } from './quorum.ts'

/** The status of a statement under this node's current trust chain. */
export type Standing =
  | { readonly tag: 'admitted' }
  /** Has its quorum and is relayed but not acted on: it is a proof, or needs a newer node. */
  | { readonly tag: 'kept'; readonly code: Code; readonly message: string }
  | {
      readonly tag: 'pending'
      readonly code: Code
      readonly message: string
      readonly have: number
      readonly need: number
    }
  | { readonly tag: 'refused'; readonly code: Code; readonly message: string }

export interface Scene {
  readonly network: Bytes
  readonly checkpoint: Checkpoint | null
  readonly chain: Chain
  /** All held statements, by hex id. */
  readonly items: ReadonlyMap<string, Item>
}

export interface Item {
  readonly any: AnyKnown
  readonly settled: boolean
}

export const admitted: Standing = { tag: 'admitted' }

export function short({ have, need }: Count, subject: string): Standing {
  const message = `${subject} has ${have} of ${need} signatures`
  return { tag: 'pending', code: 'THRESHOLD_NOT_MET', message, have, need }
}

export function gap({ have, need }: Pick<Count, 'have' | 'need'>, message: string): Standing {
  return { tag: 'pending', code: 'TRUST_GAP', message, have, need }
}

export function unsupported(subject: string): Extract<Standing, { tag: 'kept' }> {
  const message = `${subject} needs a newer node to be acted on`
  return { tag: 'kept', code: 'UNSUPPORTED', message }
}

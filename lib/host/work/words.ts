/** Messages between the main thread and a tree worker. */
import type { Bytes } from '../../base/bytes.ts'
import type { Code } from '../../base/codes.ts'
import type { Facts } from '../../base/errors.ts'
import type { Pack } from '../../artifact/pack.ts'
import type { PatchOptions } from '../../artifact/unpack-patch.ts'
import type { UnpackOptions } from '../../artifact/unpack.ts'

export type Job =
  | ({ readonly do: 'tree' } & Pick<UnpackOptions, 'artifact' | 'into' | 'reuse'>)
  | ({ readonly do: 'patch'; readonly size: number } & Pick<
      PatchOptions,
      'artifact' | 'into' | 'from'
    >)
  | { readonly do: 'pack'; readonly folder: string; readonly platform: string }

/** A request from the worker, answered by number. */
export type Ask =
  | { readonly tag: 'block'; readonly index: number }
  | { readonly tag: 'need'; readonly blocks: readonly number[] }
  | { readonly tag: 'patch'; readonly offset: number; readonly size: number }

export type PackFound = Omit<Pack, 'blocks'>

/** From the thread. */
export type ThreadWord =
  | { readonly tag: 'ask'; readonly number: number; readonly ask: Ask }
  | { readonly tag: 'packed'; readonly pack: PackFound }
  /** The next block of the pack; null: that was the last. */
  | { readonly tag: 'block'; readonly bytes: Bytes | null }
  | { readonly tag: 'done' }
  | { readonly tag: 'failed'; readonly fault: Fault }

/** To the thread. */
export type OwnerWord =
  | { readonly tag: 'answer'; readonly number: number; readonly bytes: Bytes | null }
  /** The request failed; the main thread keeps the error. */
  | { readonly tag: 'refusal'; readonly number: number }
  | { readonly tag: 'next' }
  | { readonly tag: 'abort' }

export type Fault =
  /** Caused by the main thread's refusal or abort. */
  | { readonly tag: 'yours' }
  | {
      readonly tag: 'ours'
      readonly code: Code
      readonly message: string
      readonly hint: string | null
      readonly facts: Facts
    }
  /** An unexpected error. */
  | { readonly tag: 'broken'; readonly text: string }

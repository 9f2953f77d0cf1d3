/** Types that let the public interfaces grow, while programs for earlier versions still compile. */

/**
 * Members that an interface has gained since its first release. A test double may omit them, and yet
 * a caller need not check for them: TypeScript adds no `undefined` to an inherited optional member
 * whose type mentions `void`.
 */
export type AddedMembers<T> = { [K in keyof Partial<T>]: T[K] | (T[K] & void) }

/** The runtime's `AbortSignal`. A project for Bare has neither the DOM's types nor Node's. */
// oxlint-disable-next-line no-restricted-globals -- only its type is read
export type RuntimeAbortSignal = typeof globalThis extends { AbortSignal: { prototype: infer S } }
  ? S
  : { readonly aborted: boolean }

/**
 * `T` without a name. A program that emits declarations then writes it out, and needs no import of a
 * name that its entry point lacks.
 */
export type Unnamed<T> = T

/**
 * DHT nodes, as `HOST:PORT` or objects. The list is checked where it is written. Its entries are read
 * as `any`, because they were only strings before 0.32.0.
 */
export type BootstrapNodes = Unnamed<
  // oxlint-disable-next-line typescript/no-explicit-any
  readonly any[] & readonly (string | { readonly host: string; readonly port: number })[]
>

/** Caches for values that are computed once, or derived from immutable or versioned data. */

/** Remembers the result for each object while that object lives. It must never be mutated. */
export function memoize<K extends object, V>(compute: (key: K) => V): (key: K) => V {
  const results = new WeakMap<K, V>()
  return (key) => {
    let result = results.get(key)
    if (result === undefined) results.set(key, (result = compute(key)))
    return result
  }
}

/** Holds one value until the version of its inputs changes. */
export class VersionCache<T> {
  #entry: { readonly version: number; readonly value: T } | null = null

  get(version: number, compute: () => T): T {
    if (this.#entry?.version !== version) this.#entry = { version, value: compute() }
    return this.#entry.value
  }

  clear(): void {
    this.#entry = null
  }
}

/** Returns a function that calls `compute` on first use and caches the result. */
export function once<T>(compute: () => T): () => T {
  let known: { readonly value: T } | null = null
  return () => (known ??= { value: compute() }).value
}

/** The entry of a `Map` or `WeakMap`, which `compute` supplies on first use. */
export function cached<K, V>(
  cache: { get(key: K): V | undefined; set(key: K, value: V): unknown },
  key: K,
  compute: () => NoInfer<V>
): V {
  const known = cache.get(key)
  if (known !== undefined) return known
  const value = compute()
  cache.set(key, value)
  return value
}

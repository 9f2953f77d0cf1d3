/** Caches for values that are derived from immutable or versioned data. */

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

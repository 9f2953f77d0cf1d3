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

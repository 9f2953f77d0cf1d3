/** Returns a function that calls `compute` on first use and caches the result. */
export function once<T>(compute: () => T): () => T {
  let cached: { readonly value: T } | null = null
  return () => (cached ??= { value: compute() }).value
}

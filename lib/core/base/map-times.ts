/** Converts a timestamp, for example to follow a jump of the clock. */
export type TimeMap = (ms: number) => number

/** Copies `value` with `map` applied to the named fields. Null and absent fields stay so. */
export function mapTimes<T extends object | null>(
  value: T,
  map: TimeMap,
  fields: readonly (keyof NonNullable<T>)[]
): T {
  if (value === null) return value
  const mapped = fields.flatMap((field) => {
    const ms: unknown = Reflect.get(value, field)
    return typeof ms === 'number' ? [[field, map(ms)] as const] : []
  })
  return { ...value, ...Object.fromEntries(mapped) }
}

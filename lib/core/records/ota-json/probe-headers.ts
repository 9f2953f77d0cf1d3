/** The request headers of HTTP probes and metric scrapes. */
import type { Field } from './field.ts'

/** HTTP header values by name. */
export type RequestHeaders = Readonly<Record<string, string>>

export const headersMax = 16
export const headerBytesMax = 1_024
export const headerNamePattern = /^[\w!#$%&'*+.^`|~-]{1,64}$/

/** Null if a probe may send this header, and otherwise the reason. */
export function headerProblem(name: string, value: string): string | null {
  if (!headerNamePattern.test(name)) return 'is not a valid header name'
  if (/^(?:connection|content-length|transfer-encoding)$/i.test(name))
    return 'is set by the node and cannot be changed'
  return /^[ -~]*$/.test(value) ? null : 'must be printable ASCII'
}

/** Header names often start with `x-`, so such keys are not comments here. */
export function readHeaders(field: Field): RequestHeaders {
  const seen = new Set<string>()
  const headers = field.entries(headersMax, { keepsCustom: true }).map(([name, entry]) => {
    const value = entry.text(headerBytesMax)
    const problem = seen.has(name.toLowerCase()) ? 'is listed twice' : headerProblem(name, value)
    if (problem !== null) entry.fail(problem)
    seen.add(name.toLowerCase())
    return [name, value] as const
  })
  return Object.fromEntries(headers)
}

/** A later header replaces an earlier one of the same name, in any case. */
export function mergeHeaders(...layers: readonly (RequestHeaders | undefined)[]): RequestHeaders {
  const entries = layers.flatMap((layer) => Object.entries(layer ?? {}))
  return Object.fromEntries(
    new Map(entries.map((entry) => [entry[0].toLowerCase(), entry])).values()
  )
}

import {
  destinationMatcher,
  destinationsMax,
  formatDestination,
  type Destination
} from './destination.ts'

/** The traffic that an egress monitor observed. */
export type ObservedEgress =
  | {
      readonly how: 'full'
      /** Distinct, in order of first use. */
      readonly destinations: readonly Destination[]
      /** Attempts that no longer fitted in the list. */
      readonly more: number
      /** Packets that the reader missed. */
      readonly missed: number
    }
  | {
      readonly how: 'count'
      readonly packets: number
      readonly destinations: readonly Destination[]
    }

export interface EgressVerdict {
  readonly answer: 'pass' | 'fail' | 'unavailable'
  /** At most 64. */
  readonly unexpected: readonly Destination[]
  /** The explanation, unless the answer is `pass`. */
  readonly why: string
}

/**
 * Compares observed traffic with the declared destinations and those of the previous version. An
 * incomplete observation never passes.
 */
export function evaluateEgress(
  seen: ObservedEgress,
  expect: readonly string[],
  before: readonly Destination[]
): EgressVerdict {
  const isExpected = destinationMatcher(expect)
  const known = new Set(before.map(formatDestination))
  const undeclared = seen.destinations.filter(
    (destination) => !isExpected(destination) && !known.has(formatDestination(destination))
  )
  if (undeclared.length > 0) return failed(undeclared)
  if (seen.how === 'full') {
    if (seen.more > 0) return { ...failed([]), why: `${seen.more} destinations beyond the list` }
    if (seen.missed === 0) return { answer: 'pass', unexpected: [], why: '' }
    return { answer: 'unavailable', unexpected: [], why: `${seen.missed} packets were not read` }
  }
  if (seen.packets === 0) return { answer: 'pass', unexpected: [], why: '' }
  const why = `${seen.packets} packets went out to destinations that this machine cannot name`
  const answer = expect.length === 0 && before.length === 0 ? 'fail' : 'unavailable'
  return { answer, unexpected: [], why }
}

function failed(undeclared: readonly Destination[]): EgressVerdict {
  const names = undeclared.map(formatDestination)
  const shown = names.slice(0, 3).join(', ')
  const more = names.length > 3 ? ` and ${names.length - 3} more` : ''
  const unexpected = undeclared.slice(0, destinationsMax)
  return { answer: 'fail', unexpected, why: `undeclared: ${shown}${more}` }
}

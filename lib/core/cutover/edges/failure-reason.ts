import { unreachable } from '../../base/assert.ts'
import type { SlotEvent } from '../events.ts'
import type { Reason } from '../failure-reasons.ts'

/** Maps an event of the new process to a failure reason; null if it is not a failure. */
export function failureReason(event: SlotEvent): Reason | null {
  if ('fault' in event) return event.fault
  switch (event.tag) {
    case 'exited':
    case 'ended':
      return 'exit'
    case 'unhealthy':
      return 'health'
    case 'start-timeout':
    case 'takeover-timeout':
      return 'start-timeout'
    case 'refused':
      return 'params'
    case 'watchdog':
      return 'watchdog'
    case 'over-limit':
      return 'over-limit'
    case 'starved':
      // Memory pressure from other processes is not the release's fault.
      return 'neighbour'
    case 'start-failed':
      return event.reason
    case 'healthy':
    case 'loaded':
    case 'primary':
    case 'released':
    case 'release-timeout':
      return null
    default:
      return unreachable(event)
  }
}

import { equal, type Bytes } from '../../base/bytes.ts'
import type { Policy, Waypoint } from '../../records/authority/policy.ts'
import type { Believed } from '../../trust/belief/believed.ts'
import { compareOrder } from '../../trust/belief/order.ts'
import { releaseOf } from '../../trust/belief/settle.ts'
import { toShortName } from '../../trust/names.ts'
import type { Answer } from './against.ts'

/** Where a node is, as its way to another release is judged. */
export interface Here {
  readonly believed: Believed
  readonly running: Bytes | null
}

/** The release that has to be passed through first, or null (S50). */
export function missedBarrier({ believed, running }: Here, { who }: Policy): Waypoint | null {
  const here = running === null ? null : releaseOf(believed, running)
  if (here === null) return null
  const missed = who.barriers.find(({ release }) => {
    const barrier = releaseOf(believed, release)
    return barrier === null || compareOrder(here.body, barrier.body) < 0
  })
  return missed ?? null
}

/**
 * Whether a state of schema `here` can become what a release needs, as far as the signed plan tells
 * before its tree is here: it names the schemas it comes from, and its own is none below these.
 */
export function reachesSchema({ who }: Policy, here: number | null): boolean {
  const { schemas } = who.requires
  if (here === null || schemas.length === 0) return true
  return schemas.includes(here) || here > Math.max(...schemas)
}

/** What the signers say of the way from what runs here: barriers, dead ends, and from where. */
export function waypoints(at: Here, policy: Policy): Record<'barrier' | 'dead-end', Answer> {
  const { deadends, from } = policy.who
  const { believed, running } = at
  const here = running === null ? null : releaseOf(believed, running)
  const end = deadends.find(({ release }) => running !== null && equal(release, running))
  const missed = missedBarrier(at, policy)
  const isInside =
    from === null ||
    (here !== null &&
      compareOrder(here.body, from.min) >= 0 &&
      compareOrder(here.body, from.max) <= 0)
  const text =
    missed !== null
      ? `${toShortName(missed.release)} comes first${because(missed.reason)}`
      : isInside
        ? 'no barrier'
        : 'not for those who run what runs here'
  return {
    barrier: { ok: missed === null && isInside, text },
    'dead-end': {
      ok: end === undefined,
      text: end === undefined ? 'no dead end' : `what runs here is a dead end${because(end.reason)}`
    }
  }
}

/** Words of the signers. */
function because(reason: string): string {
  return reason === '' ? '' : `: ${reason}`
}

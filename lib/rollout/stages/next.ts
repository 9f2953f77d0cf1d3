import { toHex } from '../../base/bytes.ts'
import type { Member } from '../../crowd/sets/census.ts'
import { checkpointMs, type Scene } from './scene.ts'
import type { Run } from '../decide/memory.ts'

/** Who waits, next first, and how many of them may go now. */
interface Queue {
  readonly waiting: readonly Member[]
  readonly free: number
}

/**
 * Notes who is next: this node to go after a second look, others to be passed over in time. Who has
 * been passed over stands last, in its own eyes too: else it goes beside those who passed it.
 */
export function queueUp(scene: Scene, run: Run, { waiting, free }: Queue): Run {
  const { input, alarm } = scene
  const { nowMs } = input
  const own = toHex(input.self.nodeKey)
  const front: Record<string, number> = {}
  let late = run.late
  const next = waiting.slice(0, free)
  // Where all may go at once nobody is in anybody's way.
  const isCrowded = waiting.length > next.length
  for (const { hex } of next) {
    const sinceMs = (hex === own ? run.nextMs : run.front[hex]) ?? nowMs
    if (isCrowded && alarm.reached(sinceMs + turnMs(scene, hex === own))) {
      late = [...late.filter((other) => other !== hex), hex]
    } else front[hex] = sinceMs
  }
  const { [own]: nextMs = null, ...others } = front
  const same = nextMs === run.nextMs && late === run.late && equalFront(others, run.front)
  return same ? run : { ...run, nextMs, front: others, late }
}

/**
 * How long the next one may take to go. Itself it gives up two settles before the others pass it
 * over, so that they hear in time of one that went at the last moment.
 */
function turnMs(scene: Scene, isSelf: boolean): number {
  const { settleMs } = scene.facts.rollout.policy.gate
  return 2 * (checkpointMs(scene, 1) + (isSelf ? 0 : settleMs))
}

function equalFront(
  a: Readonly<Record<string, number>>,
  b: Readonly<Record<string, number>>
): boolean {
  const keys = Object.keys(a)
  return keys.length === Object.keys(b).length && keys.every((key) => a[key] === b[key])
}

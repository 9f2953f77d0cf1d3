/** What a node's status says about the time in which an upgrade leaves its app's clients waiting. */
import { struct, type Infer } from './codec/codec.ts'
import { opt } from './codec/collections.ts'
import { bool, text, uint } from './codec/primitives.ts'

/** The length of the start of a release's id, in z32, by which `last` names it. */
export const pauseIdLength = 8

export type NodePause = Infer<typeof nodePause>
export const nodePause = struct({
  /** The running version would have to stop before another like it starts. */
  stopsFirst: bool,
  /** How long that would take: its own pause, or else its start. Null if the daemon saw neither. */
  expectedMs: opt(uint),
  /** The longest pause of the last release that needed one, or of its rollback. */
  last: opt(struct({ release: text(pauseIdLength), ms: uint }))
})

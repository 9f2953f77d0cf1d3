/** The form of the events by which operators, signers and programs give the product their inputs. */
import type { Target } from '../history.ts'
import type { InputFleet, Undo } from './input-fleet.ts'

export interface InputStep extends Target {
  readonly tag: 'input'
  /** A key of one of the tables of events. */
  readonly event: string
  /** The kind of machine that it happens on, unless it is a command of the signers. */
  readonly on: 'member' | 'follower'
  /** In [0, 1). It selects among the event's variants. */
  readonly choice: number
  /** When it is taken back. If null, it stands for as long as the history allows. */
  readonly undoMs: number | null
}

export interface Occasion {
  readonly world: InputFleet
  readonly step: InputStep
  readonly oneOf: <T>(variants: readonly T[]) => T
}

export interface InputEvent<Subject> {
  /** Returns how to take it back, if there is anything to take back. */
  readonly play: (occasion: Occasion & Subject) => Promise<Undo | void>
  /** It is not taken back when the faults stop, so the node has to say what it waits for. */
  readonly mayStand?: true | 'on a follower'
}

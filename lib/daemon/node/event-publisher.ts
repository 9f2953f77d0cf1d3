/** The events that a node publishes to its log and to listeners, derived from rollout decisions and alarms. */
import { toHex, type Bytes } from '../../core/base/bytes.ts'
import type { Code } from '../../core/base/error-codes.ts'
import type { Facts } from '../../core/base/errors.ts'
import type { Log } from '../../core/base/ports.ts'
import type { Command } from '../../core/cutover/commands.ts'
import { returnedText } from '../../core/cutover/edges/failed-rollback.ts'
import type { Decision } from '../../core/rollout/state/decision.ts'
import { toZ32 } from '../../core/trust/z32.ts'

export type Listener = (event: string, facts: Facts) => void

/** Publishes events to the log and to listeners, and remembers the alarms raised. */
export class EventPublisher {
  readonly #log: Log
  readonly #alarms = new Set<Code>()
  readonly #listeners = new Set<Listener>()

  constructor(log: Log) {
    this.#log = log
  }

  /** Codes of the alarms raised with `alarm`, oldest first. */
  get alarms(): readonly Code[] {
    return [...this.#alarms]
  }

  publish(event: string, facts: Facts): void {
    this.#log(event, facts)
    for (const listener of this.#listeners) listener(event, facts)
  }

  /** Raises an alarm that stays active until it is cleared or the daemon restarts. */
  alarm(code: Code, text: string): void {
    this.#alarms.add(code)
    this.publish('alarm', { code, text })
  }

  clearAlarm(code: Code): void {
    if (this.#alarms.delete(code)) this.publish('over', { code })
  }

  onEvent(listener: Listener): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }
}

export interface RolloutEvent {
  readonly event: string
  readonly facts: Facts
}

/** Events for the differences between two decisions: stage changes, halts and completions. */
export function decisionEvents(before: Decision | null, after: Decision): readonly RolloutEvent[] {
  const events: RolloutEvent[] = []
  const { phase, stage, release } = after.view
  if (before?.view.phase !== phase || before.view.stage !== stage) {
    const name = release === null ? null : toZ32(release)
    events.push({ event: 'rollout', facts: { release: name, phase, stage } })
  }
  for (const id of addedIds(after.halted, before?.halted)) {
    events.push({ event: 'halted', facts: { release: toZ32(id) } })
  }
  for (const id of addedIds(after.completed, before?.completed)) {
    events.push({ event: 'completed', facts: { release: toZ32(id) } })
  }
  return events
}

/** `stuck`, `returned`: the rollback failed. `kept`: a rollback is needed but has no target. */
export function alarmCode({ what }: Extract<Command, { tag: 'alarm' }>): Code {
  return what === 'stuck' || what === 'returned' ? 'TAKE_BACK_FAILED' : 'NOTHING_PERMITTED'
}

export function alarmText({ what }: Extract<Command, { tag: 'alarm' }>): string {
  return what === 'returned' ? returnedText : what
}

function addedIds(after: readonly Bytes[], before: readonly Bytes[] = []): readonly Bytes[] {
  const known = new Set(before.map(toHex))
  return after.filter((id) => !known.has(toHex(id)))
}

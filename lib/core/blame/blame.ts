/**
 * The table of blame decides whose fault a failure is, and what the node does about it. Its parts are lists
 * of rules, called rows, such as those in `*-rows.ts`. For each question, one function computes the facts,
 * `findRow` picks the first row that matches them, and the caller carries out that row's action.
 */
import { assert } from '../base/assert.ts'

/** What every answer has, for the log and for `ota-node why`. */
export interface Decision<Action extends string = string> {
  readonly name: string
  readonly action: Action
  /** One sentence for an operator: what the node has seen, and what it does. */
  readonly explanation: string
}

export interface Row<Facts, Action extends string> extends Decision<Action> {
  /** Each fact that is named must have this value, or one of these. */
  readonly when: { readonly [Fact in keyof Facts]?: Facts[Fact] | readonly Facts[Fact][] }
}

export interface FaultRow<Facts, Action extends string> extends Row<Facts, Action> {
  /** Absent while it is unknown. Only `release` counts against a rollout, or against a change of variables. */
  readonly fault?: 'release' | 'host' | 'outage'
}

/** Adds the conditions that these rows have in common. */
export function given<R extends { readonly when: object }>(
  common: R['when'],
  rows: readonly R[]
): readonly R[] {
  return rows.map((row) => ({ ...row, when: { ...common, ...row.when } }))
}

/** The first row that matches decides. The last row has no conditions. A missing fact is false. */
export function findRow<Facts, Answer>(
  rows: readonly (Answer & Pick<Row<Facts, string>, 'when'>)[],
  facts: Facts
): Answer {
  const row = rows.find(({ when }) =>
    (Object.keys(when) as (keyof Facts)[]).every((fact) => {
      const wanted: unknown = when[fact]
      return Array.isArray(wanted)
        ? wanted.includes(facts[fact])
        : wanted === (facts[fact] ?? false)
    })
  )
  assert(row !== undefined, 'the last row must match any facts')
  return row
}

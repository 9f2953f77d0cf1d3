/** Generates the specification of the table of blame from its rows. */
import { blameTable } from '../lib/core/blame/blame.ts'
import {
  defaultCircumstances,
  guessedSignals,
  measuredSignals,
  processSignals
} from '../lib/core/blame/situation.ts'
import { code, described, table, type Row } from './markdown.ts'

const signalGroups: Readonly<Record<string, readonly string[]>> = {
  process: processSignals,
  measured: measuredSignals,
  guessed: guessedSignals
}

function signalsText(signals: readonly string[]): string {
  const groups = Object.entries(signalGroups).filter(([, all]) =>
    all.every((one) => signals.includes(one))
  )
  const others = signals.filter((one) => !groups.some(([, all]) => all.includes(one)))
  return [...groups.map(([name]) => name), ...others.map(code)].join(', ') || 'any'
}

function conditionText([fact, value]: readonly [string, unknown]): string {
  if (typeof value === 'boolean') return `${value ? '' : 'not '}${code(fact)}`
  return `${code(fact)} is ${[value].flat().join(' or ')}`
}

/** `describe` gives the comment of a fact in the source. */
export function blamePage(describe: (fact: string) => string | undefined): Row {
  const rows = blameTable.map(({ name, when: { signal = [], ...facts }, action, fault }) => [
    name,
    signalsText([signal].flat()),
    Object.entries(facts).map(conditionText).join('; '),
    action,
    fault
  ])
  return [
    'One table decides whose fault a failure is. A check states what it has seen, the first row that matches answers, and the node carries the answer out. Only the fault `release` counts against a rollout or a change of variables. The times are in spec/failures.md and spec/canary-analysis.md.',
    table(['Row', 'Signals', 'Conditions', 'Action', 'Fault'], rows),
    '## Actions',
    table(
      ['Action', 'The node'],
      [
        ['roll-back', 'returns to the previous version, or stays there'],
        [
          'test-previous',
          'runs the previous version under the same check, usually by rolling back'
        ],
        ['retry', 'gives the new version another attempt'],
        [
          'ask',
          'blocks the rollout and switches no version, until the symptom ends or the signers answer'
        ],
        ['wait', 'switches no version, and restarts a process that exits'],
        ['continue', 'goes on as if nothing had been found']
      ]
    ),
    '## Signals',
    table(
      ['Signals', 'Meaning'],
      [
        ...Object.entries(signalGroups).map(([name, all]) => [name, all.map(code).join(', ')]),
        ['`failed-rollback`', 'The old version does not start after a rollback.'],
        [
          '`member-down`',
          "Another node of the canary's cluster fails its probe or does not answer."
        ],
        [
          '`late-failure`',
          "A failure after the trial, which `wait` leaves out of the node's reports."
        ],
        ['`traffic`', 'A window of measurements, which `wait` leaves out of the analysis.']
      ]
    ),
    '## Facts',
    table(
      ['Fact', 'Meaning'],
      [
        ['`process`', 'The web process or a worker.'],
        [
          '`stage`',
          "`completed` once the rollout is complete. Before that, `trial` during the node's trial, and then `rolling-out`."
        ],
        ...Object.keys(defaultCircumstances).map((fact) => [
          code(fact),
          described(fact, describe(fact))
        ])
      ]
    )
  ]
}

/** Generates the specification of the table of blame from its rows. */
import { analysisRows, guessedSignals, measuredSignals } from '../lib/core/blame/analysis-rows.ts'
import { attemptRows } from '../lib/core/blame/attempts.ts'
import type { Decision } from '../lib/core/blame/blame.ts'
import { cutOffRows } from '../lib/core/rollout/analysis/checks/cut-off.ts'
import * as otherRows from '../lib/core/blame/other-rows.ts'
import { processRows, machineRows } from '../lib/core/blame/process-rows.ts'
import { worseReadingRows } from '../lib/core/rollout/analysis/checks/declared/observe.ts'
import { releaseCommandRows } from '../lib/core/blame/release-command-rows.ts'
import {
  missingRiseRows,
  standstillRows
} from '../lib/core/rollout/analysis/checks/declared/standstill.ts'
import { turnRows } from '../lib/core/blame/turn-rows.ts'
import { code, table, type Row } from './markdown.ts'

type Rows = readonly (Decision & { readonly when: object; readonly fault?: string })[]

/** Gives the comment of a constant, or of a field as `Type.field`. */
type Describe = (name: string) => string

function conditionText([fact, value]: readonly [string, unknown]): string {
  if (typeof value === 'boolean') return `${value ? '' : 'not '}${code(fact)}`
  return `${code(fact)} is ${[value].flat().join(' or ')}`
}

function section(rows: Rows, factsType: string, describe: Describe): Row {
  const facts = new Set(rows.flatMap(({ when }) => Object.keys(when)))
  const hasFaults = rows.some(({ fault }) => fault !== undefined)
  return [
    table(
      ['Row', 'Conditions', 'Action', ...(hasFaults ? ['Fault'] : []), 'Explanation'],
      rows.map(({ name, when, action, fault, explanation }) => [
        name,
        Object.entries(when).map(conditionText).join('; ') || 'otherwise',
        action,
        ...(hasFaults ? [fault ?? 'unknown'] : []),
        explanation
      ])
    ),
    table(
      ['Fact', 'Meaning'],
      [...facts].map((fact) => [code(fact), describe(`${factsType}.${fact}`)])
    )
  ]
}

export function blamePage(describe: Describe): Row {
  const questions = Object.entries({ ...otherRows, releaseCommandRows }).flatMap(([name, rows]) => {
    const factsType = name in otherRows ? 'QuestionFacts' : 'ReleaseCommandFacts'
    return [`### ${describe(name)}`].concat(section(rows, factsType, describe))
  })
  return [
    'The table decides whose fault a failure is. It has four parts. For each question, one function computes the facts, the first row that matches answers, and the node carries the answer out. Only the fault `release` counts against a rollout or a change of variables. The times are in docs/reference/failures.md and spec/canary-analysis.md.',
    table(
      ['Action in the first three parts', 'The node'],
      [
        ['roll-back', 'returns to the previous version, or stays there'],
        [
          'test-previous',
          'runs the previous version under the same check, usually by rolling back'
        ],
        ['retry', 'gives the new version another attempt'],
        ['new-baseline', 'does so too, and compares it with the previous version as that is now'],
        ['new-readings', 'does the same, but only for the readings that `ota.json` declares'],
        [
          'ask',
          'blocks the rollout and switches no version, until the symptom ends or the signers answer'
        ],
        ['wait', 'switches no version, and restarts a process that exits'],
        ['continue', 'goes on as if nothing had been found']
      ]
    ),
    '## Processes',
    ...section(processRows, 'ProcessFacts', describe),
    '### A machine that keeps going down',
    ...section(machineRows, 'MachineFacts', describe),
    '## Measurements',
    `The analysis measures ${measuredSignals.map(code).join(', ')}. It only guesses from ${guessedSignals.map(code).join(', ')}, which an intended change can also cause.`,
    ...section(analysisRows, 'AnalysisFacts', describe),
    '### A standstill of all nodes',
    'These rows apply while the new version serves. Only `continue` lets the rollout go on.',
    ...section(standstillRows, 'StandstillFacts', describe),
    '### A reading that has yet to rise',
    ...section(missingRiseRows, 'MissingRiseFacts', describe),
    '### A reading that is worse',
    ...section(worseReadingRows, 'WorseReadingFacts', describe),
    '### Several members with one symptom',
    ...section(turnRows, 'TurnFacts', describe),
    '### A node that has lost all peers',
    ...section(cutOffRows, 'CutOffFacts', describe),
    '## After going back',
    'One procedure follows `test-previous`, whatever the symptom was. The check that found the symptom watches the previous version, and these rows say what follows. An attempt counts towards the limit of five, unless `migration-or-outage` or a command of a person ends it.',
    ...section(attemptRows, 'AttemptFacts', describe),
    '## Other questions',
    ...questions
  ]
}

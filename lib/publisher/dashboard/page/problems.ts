import { h, type ComponentChild } from 'preact'
import type { Problem } from '../../../core/problems/types.ts'
import type { FleetSnapshot } from '../../fleet/types.ts'
import { el } from './elements.ts'
import { formatCount } from './format.ts'
import { distinctProblems, withNodeName, withoutQuarantineCode } from './wording.ts'

const shownMax = 5

export function toneOfProblem({ severity }: Problem): 'bad' | 'warn' {
  return severity === 'critical' ? 'bad' : 'warn'
}

/** The problems of all channels, worst first. Nothing is shown while there are none. */
export function problemsCard(fleet: FleetSnapshot): ComponentChild {
  const problems = distinctProblems(fleet.problems)
  const [worst] = problems
  if (worst === undefined) return null
  const items = problems.map((problem) => item(problem, fleet))
  const more = items.slice(shownMax)
  return h(
    'section',
    { class: `card problems ${toneOfProblem(worst)}`, 'aria-label': 'Problems' },
    h('h2', { role: 'alert' }, formatCount(problems.length, 'problem')),
    el('ul', '', items.slice(0, shownMax)),
    more.length > 0 &&
      el(
        'details',
        '',
        el('summary', '', `${more.length.toLocaleString()} more`),
        el('ul', '', more)
      )
  )
}

function item(problem: Problem, fleet: FleetSnapshot): ComponentChild {
  const { node, channel, text, remedies } = problem
  return el(
    'li',
    toneOfProblem(problem),
    el(
      'p',
      '',
      fleet.rollouts.length > 1 && channel !== null && el('span', 'label', channel),
      node && el('strong', '', `${node.name}: `),
      withoutQuarantineCode(text)
    ),
    el(
      'p',
      'muted',
      remedies.map((remedy) =>
        el('span', 'remedy', `${remedy.purpose}: `, el('code', '', withNodeName(remedy, fleet)))
      )
    )
  )
}

import { h, type ComponentChild } from 'preact'
import type { Problem } from '../../../core/problems/types.ts'
import type { FleetSnapshot, RolloutSummary } from '../../fleet/types.ts'
import { el } from './elements.ts'
import { formatCount } from './format.ts'
import { distinctProblems, withNodeName } from './wording.ts'

const shownMax = 5

export function toneOfProblem({ severity }: Problem): 'bad' | 'warn' {
  return severity === 'critical' ? 'bad' : 'warn'
}

/** What the page begins with. Only a critical problem comes before the outlook of a rollout. */
export function leadingCards(fleet: FleetSnapshot): ComponentChild {
  const outlooks = fleet.rollouts
    .toSorted((a, b) => Number(b.outlook?.needsPerson ?? 0) - Number(a.outlook?.needsPerson ?? 0))
    .map((rollout) => outlookCard(rollout, fleet))
  const isCritical = distinctProblems(fleet.problems).some(
    ({ severity }) => severity === 'critical'
  )
  return isCritical ? [problemsCard(fleet), outlooks] : [outlooks, problemsCard(fleet)]
}

function outlookCard({ outlook, channel }: RolloutSummary, fleet: FleetSnapshot): ComponentChild {
  if (outlook === undefined) return null
  const commands = outlook.remedies.map((remedy, index) =>
    el(
      'p',
      index === 0 ? '' : 'muted',
      `${index === 0 ? 'Recommended' : 'Or'}, ${remedy.purpose}: `,
      el('code', '', withNodeName(remedy, fleet))
    )
  )
  return h(
    'section',
    { class: `card outlook ${outlook.needsPerson ? 'warn' : 'busy'}`, 'aria-label': 'Outlook' },
    el('h2', '', fleet.rollouts.length > 1 && el('span', 'label', channel), outlook.text),
    commands
  )
}

/** The problems of all channels, worst first. Nothing is shown while there are none. */
function problemsCard(fleet: FleetSnapshot): ComponentChild {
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
      text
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

/** The cards that the page begins with: how many nodes serve, the outlook and the problems. */
import { h, type ComponentChild } from 'preact'
import type { Problem, Remedy } from '../../../core/problems/problem.ts'
import type { FleetSnapshot, RolloutSummary, Tone } from '../../fleet/types.ts'
import { command, el, formatCount, region, toneClass, tones } from './elements.ts'
import { distinctProblems, withNodeName } from './wording.ts'

/** Further problems are folded away. */
const shownMax = 5

/** Renders the recommended command, or nothing if the page already shows it. */
type Recommend = (remedies: readonly Remedy[]) => ComponentChild

function toneOfProblem({ severity }: Problem): Tone {
  return severity === 'critical' ? 'bad' : 'warn'
}

export function servingCard(fleet: FleetSnapshot): ComponentChild {
  const lines = fleet.rollouts
    .map(({ channel, serving: { text, tone } }) => {
      // Nodes that serve errors are no reason for green.
      const hasProblem = fleet.problems.some((one) => (one.channel ?? channel) === channel)
      return { channel, text, tone: tone === 'good' && hasProblem ? 'muted' : tone }
    })
    .toSorted((a, b) => tones.indexOf(a.tone) - tones.indexOf(b.tone))
  if (lines[0] === undefined) return null
  const items = lines.map(({ channel, text, tone }) =>
    el('h2', toneClass(tone), channelLabel(fleet, channel), text)
  )
  return region(
    'Serving',
    `serving ${toneClass(lines[0].tone)}`,
    h('div', { role: 'status' }, items)
  )
}

/** Only a critical problem comes before the outlooks. */
export function adviceCards(fleet: FleetSnapshot): ComponentChild[] {
  const shown = new Set<string>()
  const recommend: Recommend = ([remedy]) => {
    if (remedy === undefined || shown.has(remedy.command)) return null
    shown.add(remedy.command)
    return el('p', 'remedy', `${remedy.purpose}: `, command(withNodeName(remedy, fleet)))
  }
  const outlooks = (): ComponentChild[] =>
    fleet.rollouts
      .toSorted((a, b) => Number(b.outlook?.needsPerson ?? 0) - Number(a.outlook?.needsPerson ?? 0))
      .map((rollout) => outlookCard(rollout, fleet, recommend))
  return distinctProblems(fleet.problems).some(({ severity }) => severity === 'critical')
    ? [problemsCard(fleet, recommend), ...outlooks()]
    : [...outlooks(), problemsCard(fleet, recommend)]
}

function outlookCard(
  { outlook, channel }: RolloutSummary,
  fleet: FleetSnapshot,
  recommend: Recommend
): ComponentChild {
  if (outlook === undefined) return null
  return region(
    fleet.rollouts.length > 1 ? `Outlook of ${channel}` : 'Outlook',
    `outlook ${toneClass(outlook.needsPerson ? 'warn' : 'busy')}`,
    el('h2', '', channelLabel(fleet, channel), outlook.text),
    recommend(outlook.remedies)
  )
}

/** The problems of all channels, worst first. Nothing is shown while there are none. */
function problemsCard(fleet: FleetSnapshot, recommend: Recommend): ComponentChild {
  const problems = distinctProblems(fleet.problems)
  const [worst] = problems
  if (worst === undefined) return null
  const items = problems.map((problem) => {
    const { node, channel, text, remedies } = problem
    const subject = node && el('strong', '', `${node.name}: `)
    const sentence = el('p', '', channelLabel(fleet, channel), subject, text)
    return el('li', toneClass(toneOfProblem(problem)), sentence, recommend(remedies))
  })
  const more = items.slice(shownMax)
  const summary = el('summary', '', `${more.length.toLocaleString()} more`)
  return region(
    'Problems',
    `problems ${toneClass(toneOfProblem(worst))}`,
    h('h2', { role: 'alert' }, formatCount(problems.length, 'problem')),
    el('ul', '', items.slice(0, shownMax)),
    more.length > 0 && el('details', '', summary, el('ul', '', more))
  )
}

function channelLabel({ rollouts }: FleetSnapshot, channel: string | null): ComponentChild {
  return rollouts.length > 1 && channel !== null && el('span', 'label', channel)
}

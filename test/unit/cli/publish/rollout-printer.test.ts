/** A log gets one line for each change of a rollout, and a summary at the end. */
import test from 'brittle'
import { RolloutPrinter } from '../../../../lib/cli/publish/output/rollout-printer.ts'
import type { FleetView } from '../../../../lib/cli/publish/output/rollout-screen.ts'
import { Output } from '../../../../lib/cli/shared/output.ts'
import { SECOND } from '../../../../lib/core/base/units.ts'
import { remedy, type Outlook, type Problem } from '../../../../lib/core/problems/problem.ts'
import type { NodeRow, RolloutSummary } from '../../../../lib/publisher/fleet/types.ts'
import { makeFleet, makeProblem, makeRow } from '../../../support/publisher/dashboard/samples.ts'

function openLog(json = false) {
  const lines: string[] = []
  const stream = { write: (text: string) => lines.push(text.trimEnd()) }
  const flags = { json, long: false, quiet: false, verbose: false, progress: true }
  const printer = new RolloutPrinter(new Output(stream, stream, { program: 'test', ...flags }))
  return { lines, printer }
}

interface Step extends Partial<Omit<RolloutSummary, 'nodes'>> {
  readonly problems?: readonly Problem[]
  readonly fleet?: readonly NodeRow[]
}

function viewOf({ state = 'filling', problems = [], fleet, ...fields }: Step): FleetView {
  const view = makeFleet(state, fleet)
  return { ...view, problems, rollouts: [{ ...view.rollouts[0]!, leftMs: null, ...fields }] }
}

/** The lines for views that follow each other at intervals of ten seconds. */
function printed(steps: readonly Step[], json = false): readonly string[] {
  const { lines, printer } = openLog(json)
  for (const [index, step] of steps.entries())
    printer.show({ ...viewOf(step), atMs: index * 10 * SECOND }, () => [])
  return lines.map((line) => line.trim().replace(/ +/g, ' '))
}

const repeated = (length: number, step: Step): Step[] => Array.from({ length }, () => step)

const failing = (name: string, value: number, severity = 'critical'): Problem => ({
  ...makeProblem(name),
  severity: severity as Problem['severity'],
  text: String(value),
  figure: { value, unit: 'ratio' },
  remedies: []
})

const outlookOf = (cause: Outlook['cause'], text: string): Outlook => ({
  needsPerson: cause === 'failed',
  cause,
  text,
  reason: text,
  remedies: []
})

test('a rollout is printed when its state changes, or it reaches another tenth of its nodes', (t) => {
  const fleet = Array.from({ length: 30 }, (_, index) => makeRow(`web-${index}`))
  const steps = [
    { running: 1 },
    { running: 3, state: 'baking' },
    { running: 4 },
    { running: 4, state: 'hold' },
    { running: 9, state: 'hold' }
  ]
  t.alike(printed(steps.map((step) => ({ ...step, fleet }))), [
    'rollout 30 of 30 nodes serving; 2.0.0 is rolling out; stage 1 of 2',
    'rollout 30 of 30 nodes serving; 2.0.0 is rolling out; stage 1 of 2',
    'rollout 30 of 30 nodes serving; 2.0.0 is blocked'
  ])
})

test('a node that stops serving is printed, but not the gap of a handover', (t) => {
  const down = { fleet: [makeRow('web', { state: 'down' })] }
  t.is(printed([{}, down, {}, {}, {}]).length, 1)
  t.ok(printed([{}, ...repeated(3, down)])[1]?.startsWith('rollout 0 of 1 node serving'))
})

test('an outlook is printed when a wait has lasted, or a person is needed', (t) => {
  const steps = [
    ...repeated(3, { outlook: outlookOf('nodes', 'usual') }),
    { outlook: outlookOf('members', 'brief') },
    ...repeated(9, { outlook: outlookOf('outage', 'outage') }),
    { outlook: outlookOf('failed', 'needed') },
    ...repeated(3, { outlook: outlookOf('nodes', 'again') })
  ]
  t.alike(
    printed(steps).slice(1),
    ['outage', 'needed', 'again'].map((text) => `outlook ${text}`)
  )
})

test('a share of failed requests is printed again when it has doubled', (t) => {
  const lists = [0.03, 0.05, 0.07, 0.2, 0.3, 0.54, 0.5, 0.1].map((value) => [failing('a', value)])
  t.alike(
    printed([...lists, [failing('a', 0.01, 'warning')]].map((problems) => ({ problems }))).slice(1),
    ['0.03', '0.2', '0.54'].map((text) => `PROBLEM a: ${text}`)
  )
})

test('the steps of one failure are one problem, whose end is said once it has lasted', (t) => {
  const rolledBack = { ...failing('a', 0.2, 'warning'), kind: 'regression' } as const
  const lists = [[failing('a', 0.2)], [rolledBack], [], [], [failing('a', 0.2)], []]
  const steps = lists.map((problems) => ({ problems }))
  t.alike(printed(steps).slice(1), ['PROBLEM a: 0.2'])
  t.alike(printed([...steps, ...repeated(30, {})]).slice(2), [
    'problem no problems are reported any more'
  ])
  const counts = printed(steps, true).map((line) => JSON.parse(line).data.problems.length)
  t.alike(counts, [1, 1, 0, 1, 0], 'JSON has every change at once')
})

const isOver = (...steps: Step[]): boolean =>
  printed([{ problems: [failing('web', 0.2)] }, ...steps]).some((line) => /any more/.test(line))

test('the problems of a silent node are not called over', (t) => {
  const silent = repeated(30, { fleet: [makeRow('web', { state: 'offline' })] })
  t.alike([isOver(...silent), isOver(...silent, {})], [false, true])
})

test('the summary ends with the result, its figures and one command, in lines of 120 columns', (t) => {
  const { lines, printer } = openLog()
  const remedies = [
    remedy('to publish a fix', { kind: 'release', channel: 'stable' }),
    remedy('to end it', { kind: 'abort', release: 'two' })
  ]
  const text = 'it ran on 1 of 1 node; 50 of 200 requests failed (25.0 %)'
  const long = { ...makeProblem('web'), text: 'word '.repeat(30).trim() }
  printer.end(
    viewOf({
      state: 'halted',
      problems: [long],
      outlook: { ...outlookOf('failed', '2.0.0 needs a person: it failed on web'), remedies },
      impact: {
        nodes: 1,
        wentBack: 1,
        requests: 200,
        failed: 50,
        delayed: 0,
        crashes: 0,
        hadOutage: false,
        text
      }
    })
  )
  t.is(lines[0], 'nodes    1 of 1 serving: 1 running')
  t.alike(lines.slice(-4), [
    'rollout  2.0.0 was halted',
    `summary  ${text}`,
    'outlook  2.0.0 needs a person: it failed on web',
    '           to publish a fix, run: ota-publish release DIR'
  ])
  t.is(lines.join(' ').match(/ota-publish/g)?.length, 1)
  t.ok(lines.every((line) => line.length <= 120))
})

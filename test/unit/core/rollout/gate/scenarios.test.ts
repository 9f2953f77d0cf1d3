// Covers every rollout state transition with the scenarios in fixtures/stories.
import test from 'brittle'
import { readFileSync } from 'node:fs'
import { ChannelRunner, type ChannelScenario } from './channel-scenario.ts'
import { runStagedScenario, type StagedScenario } from './staged-scenario.ts'

const read = (name: string): unknown => JSON.parse(readFileSync(`fixtures/stories/${name}`, 'utf8'))
/** Single-rollout scenarios on one node; `channels` has multi-release scenarios on a fleet. */
const scenarios = read('staged.json') as readonly StagedScenario[]
const channels = read('channel.json') as readonly ChannelScenario[]

/** State transitions as `from > to`. Each must occur in at least one scenario. */
const edges = [
  'waiting > waiting',
  'waiting > shadow',
  'waiting > filling',
  'waiting > halted',
  'waiting > completed',
  'shadow > filling',
  'shadow > shadow',
  'filling > filling',
  'filling > baking',
  'filling > stalled',
  'filling > pending-halt',
  'baking > filling',
  'baking > hold',
  'baking > pending-halt',
  'baking > completed',
  'hold > baking',
  'hold > filling',
  'hold > hold',
  'hold > stalled',
  'hold > pending-halt',
  'pending-halt > pending-halt',
  'pending-halt > halted',
  'pending-halt > hold',
  'pending-halt > stalled',
  'stalled > stalled',
  'stalled > filling',
  'stalled > pending-halt',
  'halted > halted',
  'completed > completed',
  'queued > waiting',
  'filling > ended',
  'baking > ended',
  'halted > waiting',
  'stalled > waiting'
]

const covered = new Set<string>()

for (const scenario of scenarios) {
  test(scenario.story, (t) => {
    const runs = runStagedScenario(scenario)
    let from: string = 'waiting'
    scenario.steps.forEach((step, i) => {
      const run = runs[i]!
      t.is(run.phase, step.is, `at ${step.at}`)
      if (step.stage !== undefined) t.is(run.stage, step.stage, `stage at ${step.at}`)
      if (step.held !== undefined) t.is(run.staged.held, step.held, `evidence at ${step.at}`)
      if (step.calledUp !== undefined)
        t.is(run.staged.reservesActive === true, step.calledUp, `at ${step.at}`)
      if (step.bakeTimes !== undefined) t.is(run.staged.bakeTimes, step.bakeTimes)
      if (step.solo !== undefined) t.is(run.staged.solo, step.solo)
      if (step.stood !== undefined) t.is(run.suspension !== null, step.stood, `held at ${step.at}`)
      if (step.haltStage !== undefined) t.is(run.haltStage, step.haltStage)
      covered.add(`${from} > ${run.phase}`)
      from = run.phase
    })
  })
}

for (const scenario of channels) {
  test(scenario.story, (t) => {
    const channel = new ChannelRunner(scenario)
    const before = new Map<string, string>()
    for (const step of scenario.steps) {
      channel.play(step)
      for (const [name, expected] of Object.entries(step.is)) {
        const actual = channel.stateOf(name)
        t.is(
          actual,
          expected,
          `${name} after ${JSON.stringify(step.do ?? step.after ?? step.until)}`
        )
        covered.add(`${before.get(name) ?? 'new'} > ${actual}`)
        before.set(name, actual)
      }
    }
  })
}

test('the scenarios cover every state transition', (t) => {
  const missing = edges.filter((edge) => !covered.has(edge))
  t.alike(missing, [])
  t.ok(scenarios.length >= 20, `${scenarios.length} scenarios`)
})

import test from 'brittle'
import {
  releaseA,
  releaseB,
  releaseC,
  type SimulatedHost,
  installed,
  upgrade
} from '../../../support/core/cutover/simulated-host.ts'

const plans = [{}, { handover: 'exclusive' }, { shadow: 'prefer' }] as const

function steps(host: SimulatedHost): readonly string[] {
  const shown = ['shadow', 'release-command', 'end', 'start']
  return host.done.map(({ tag }) => tag).filter((tag) => shown.includes(tag))
}

test('the command runs after the shadow and before any process stops or starts', (t) => {
  const expected = [
    ['release-command', 'start'],
    ['release-command', 'end', 'start'],
    ['shadow', 'release-command', 'start']
  ]
  for (const [index, plan] of plans.entries()) {
    const host = installed(releaseA, { plan, releaseCommand: 'done' })
    upgrade(host, releaseB)
    t.alike([steps(host), host.serving], [expected[index], releaseB])
    host.dispatch({ tag: 'rollback' })
    host.restart(false)
    t.is(host.serving, releaseA)
    t.is(host.commands('release-command').length, 1, 'not in a rollback or a restart')
  }
})

test('a failure leaves the old version untouched and counts against the release', (t) => {
  for (const plan of plans) {
    const host = installed(releaseA, { plan, releaseCommand: 'failed' })
    upgrade(host, releaseB)
    t.alike([steps(host).at(-1), host.serving, host.state.op], ['release-command', releaseA, null])
    t.alike(
      host.state.quarantine.map(({ why, code }) => [why, code]),
      [['own', 'release-command']]
    )
  }
})

test('after a crash during the command, the next turn runs it again', (t) => {
  const host = installed(releaseA, { releaseCommand: 'silent' })
  upgrade(host, releaseB)
  host.restart(false)
  t.is(host.serving, releaseA)
  host.rules = { releaseCommand: 'done' }
  host.dispatch({ tag: 'upgrade', release: releaseB, ground: 'turn' })
  t.alike([host.commands('release-command').length, host.serving], [2, releaseB])
})

test('a halt or hold during the command prevents the handover', (t) => {
  const halted = { tag: 'halted', release: releaseB, why: 'halted' } as const
  for (const event of [halted, { tag: 'hold', on: true }] as const) {
    const host = installed(releaseA, { releaseCommand: 'silent' })
    upgrade(host, releaseB)
    const op = host.state.op?.op ?? 0
    host.dispatch(event)
    host.releasedOp = op
    host.dispatch({ tag: 'release-command-done', op })
    t.alike([steps(host), host.serving], [['release-command'], releaseA])
  }
})

test('a shadow alone and a baseline restart do not run it', (t) => {
  const host = installed(releaseA, { plan: { shadow: 'prefer' }, releaseCommand: 'done' })
  host.dispatch({ tag: 'set-target', release: releaseB, kind: 'code' })
  host.dispatch({ tag: 'shadow', release: releaseB })
  host.dispatch({ tag: 'restart' })
  t.alike(steps(host), ['shadow', 'shadow', 'start'])
})

test('a failed release is collected before the space for the next is checked', (t) => {
  const host = installed(releaseA, { start: { [releaseB]: 'exit' } })
  upgrade(host, releaseB)
  host.done.length = 0
  upgrade(host, releaseC)
  t.alike(host.done[0], { tag: 'gc', keep: [releaseA, releaseC] })
  t.is(host.done[1]?.tag, 'preflight')
})

/** A running node of 0.34.0 and one of this build, as the commands of both publishers show them. */
import test from 'brittle'
import { MINUTE } from '../../../lib/core/base/units.ts'
import type { FleetSnapshot } from '../../../lib/publisher/fleet/types.ts'
import { current, released, lastRelease, type Build } from './builds.ts'
import { at, LOOPBACK, Workspace } from './workspace.ts'

const alsoAffected = /; also affected: web \(\w+\)/

test('both publishers see one host fault on both nodes', { timeout: 5 * MINUTE }, async (t) => {
  const old = await released(lastRelease)
  const w = new Workspace()
  t.teardown(() => w.close())
  await w.init(old)
  await w.release(old, 1, { start: ['no-such-program', 'app.js'] })
  const peers: string[] = []
  for (const [slot, build] of [old, current].entries()) {
    const home = `node-${slot}`
    await w.node(build, `join @fleet.invite --slot ${slot} --home @${home}`)
    w.setPolicy(home, 'off')
    await w.node(build, `import @r1.bundle --home @${home}`)
    peers.push(await w.start(build.root, home, ['--name', 'web']))
  }
  const fleetOf = async (build: Build): Promise<FleetSnapshot> => {
    const lines = await w.publish(build, `status ${LOOPBACK} --peers ${peers.join()}`)
    return at(lines.at(-1), 'data') as FleetSnapshot
  }
  for (const build of [old, current]) {
    // A first install is repeated every few seconds, and a node has no cause to show meanwhile.
    let fleet = await fleetOf(build)
    await w.until('both nodes have failed', async () => {
      if (fleet.nodes.filter(({ state }) => state === 'failed').length === 2) return true
      fleet = await fleetOf(build)
      return false
    })
    const { problems, nodes } = fleet
    // The duration of the fault, and the key in a command, differ by node.
    const [one, other] = nodes.map(({ key }) =>
      problems
        .filter(({ node }) => node?.key === key)
        .map(({ kind, severity, text, remedies }) =>
          [kind, severity, text, ...remedies.map(({ command }) => command)]
            .join(' | ')
            .replaceAll(key.slice(0, 8), 'KEY')
            .replace(/ for \d+ s/, '')
            .replace(alsoAffected, '')
        )
    )
    t.ok(one?.join().includes('host fault: a program or library'), one?.join())
    t.alike(one, other)
    if (build === current)
      t.is(problems.filter(({ text }) => alsoAffected.test(text)).length, 1, 'one names the other')
    t.alike(
      nodes.map(({ reason }) => reason?.kind),
      ['host-fault', 'host-fault']
    )
  }
})

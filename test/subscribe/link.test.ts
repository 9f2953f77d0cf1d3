// A program speaks with the node that runs it: a real conductor behind a real control socket.
import test from 'brittle'
import { HOUR } from '../../lib/base/units.ts'
import { connect, type NodeEvent, type NodeStatus, type NodeWhy } from '../../lib/index.ts'
import type { StatusView, WhyView } from '../../lib/node/views.ts'
import { idOfStatement } from '../tools/people.ts'
import { toName } from '../../lib/trust/names.ts'
import { second, served } from '../cli/served.ts'
import { codeOf, patient } from './follower.ts'

/** What the daemon answers is what the library promises: this compiles only if it is. */
export const promised = {
  status: (view: StatusView): NodeStatus => view,
  why: (view: WhyView): NodeWhy => view
}

test('a program asks its node, hears it, and says no and yes', patient, async (t) => {
  const home = await t.tmp()
  const box = await served(t, home)
  const link = connect({ home })
  t.teardown(() => link.close(), { order: -1 })
  const events = link[Symbol.asyncIterator]()
  t.alike((await events.next()).value, { tag: 'link', up: true })

  const name = toName(idOfStatement(second))
  const { running, held, peers } = await link.status()
  t.alike([running?.label, held, peers], ['1.0.0', false, 0])
  const { first, sentence } = await link.why(name.slice(0, 8))
  t.is(first, 'window')
  t.ok(sentence.startsWith('waiting: window closed'))

  t.ok((await link.hold({ untilMs: box.clock.wallMs() + HOUR })).startsWith('this node takes no'))
  t.ok((await link.status()).held)
  await link.unhold()
  const yes = await link.apply(name)
  t.ok(yes.includes('it still waits: window closed'), yes)

  const heard = next(events, 'state')
  await box.run(15 * HOUR)
  t.ok((await heard).release !== null, 'an upgrade takes its steps')
})

test('a link without a daemon says so, and ends when it is told', patient, async (t) => {
  const ending = new AbortController()
  const link = connect({ home: await t.tmp(), signal: ending.signal })
  t.is(await codeOf(link.status()), 'NO_PEERS')
  const waiting = link[Symbol.asyncIterator]().next()
  ending.abort()
  t.is((await waiting).done, true)
})

async function next<T extends NodeEvent['tag']>(
  events: AsyncIterator<NodeEvent>,
  tag: T
): Promise<Extract<NodeEvent, { readonly tag: T }>> {
  for (;;) {
    const { value, done } = await events.next()
    if (done === true) throw new Error(`no ${tag} before the end`)
    // Cast: a tag names one member of the union.
    if (value.tag === tag) return value as Extract<NodeEvent, { readonly tag: T }>
  }
}

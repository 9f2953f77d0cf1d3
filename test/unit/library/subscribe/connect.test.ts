// Tests connect() against a real node behind a control socket.
import test from 'brittle'
import { HOUR } from '../../../../lib/core/base/units.ts'
import { connect, type NodeStatus, type NodeWhy } from '../../../../lib/index.ts'
import type { StatusView, WhyView } from '../../../../lib/daemon/node/views/views.ts'
import { idOfStatement } from '../../../support/core/statements.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { second, serveNode } from '../../../support/cli/served-node.ts'
import { socketTimeout, nextEvent } from '../../../support/library/subscription-helpers.ts'
import { codeOf } from '../../../support/error-code.ts'

/** Compile-time check that the daemon's responses satisfy the public types. */
export const typeChecks = {
  status: (view: StatusView): NodeStatus => view,
  why: (view: WhyView): NodeWhy => view
}

test('a client queries the node, sends commands and receives events', socketTimeout, async (t) => {
  const home = await t.tmp()
  const box = await serveNode(t, home)
  const client = connect({ home })
  t.teardown(() => client.close(), { order: -1 })
  const events = client[Symbol.asyncIterator]()
  t.alike((await events.next()).value, { tag: 'link', up: true })

  const name = toZ32(idOfStatement(second))
  const { running, held, peers } = await client.status()
  t.alike([running?.label, held, peers], ['1.0.0', false, 0])
  const { first, sentence } = await client.why(name.slice(0, 8))
  t.is(first, 'window')
  t.ok(sentence.startsWith('waiting: window closed'))

  t.ok(
    (await client.hold({ untilMs: box.clock.wallMs() + HOUR })).startsWith('this node is on hold')
  )
  t.ok((await client.status()).held)
  await client.unhold()
  const applied = await client.apply(name)
  t.ok(applied.includes('still waiting: window closed'), applied)

  const stateEvent = nextEvent(events, 'state')
  await box.run(15 * HOUR)
  t.ok((await stateEvent).release !== null, 'the upgrade emits state events')
})

test('without a daemon, calls fail and abort ends the iterator', socketTimeout, async (t) => {
  const controller = new AbortController()
  const client = connect({ home: await t.tmp(), signal: controller.signal })
  t.is(await codeOf(client.status()), 'NO_PEERS')
  const waiting = client[Symbol.asyncIterator]().next()
  controller.abort()
  t.is((await waiting).done, true)
})

import { setTimeout as sleep } from 'node:timers/promises'
import test from 'brittle'
import { alloc } from '../../../../lib/core/base/bytes.ts'
import { DAY, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { FRAME } from '../../../../lib/core/records/frames/frame-numbers.ts'
import { encodeHello, HELLO_FEATURE } from '../../../../lib/core/records/frames/hello.ts'
import { statusFrame, type StatusRecord } from '../../../../lib/core/records/frames/status.ts'
import { makeRecord, makeReport } from '../../../support/publisher/dashboard/samples.ts'
import { dialAsRogue, hello } from '../../../support/net/rogue-peer.ts'
import {
  makeNetwork,
  makeNode,
  nowMs,
  pairOf,
  type Node
} from '../../../support/net/test-network.ts'
import { waitFor } from '../../../support/wait.ts'

const network = makeNetwork()
const knows = [network.first]
const pair = pairOf('web')
const timeout = { timeout: 120_000 }
const via = ({ gossip }: Node) => ({ knows, peers: [gossip.address()!] })
const seenBy = ({ gossip }: Node) => gossip.status.table.list()[0]

test('status reaches an observer through a relay, whatever the clocks', timeout, async (t) => {
  const relay = await makeNode(t, network, { knows })
  const older = await dialAsRogue(t, network, { address: relay.gossip.address()! })
  const observer = await makeNode(t, network, via(relay))
  const ahead = await makeNode(t, network, { ...via(relay), wallMs: () => nowMs + 400 * DAY })
  let state = 'waiting'
  const read = () => makeReport({ state })
  ahead.gossip.status.report({ pair, read })
  await waitFor('the announcement', () => seenBy(observer)?.report.state === 'waiting')
  state = 'upgrading'
  observer.gossip.status.poll()
  await waitFor('the answer', () => seenBy(observer)?.report.state === 'upgrading')
  t.ok(seenBy(observer)!.ageMs < MINUTE)
  state = 'trial'
  ahead.gossip.status.refresh()
  await waitFor('the change', () => seenBy(observer)?.report.state === 'trial')

  await ahead.gossip.close()
  state = 'running'
  const reset = await makeNode(t, network, { ...via(relay), wallMs: () => 0 })
  await waitFor('its earlier record', () => seenBy(reset) !== undefined)
  reset.gossip.status.report({ pair, read })
  await waitFor(
    'a record after the clock reset',
    () => seenBy(observer)?.report.state === 'running'
  )
  t.is(observer.gossip.status.table.nameOf(pair.key), 'web')
  t.ok(older.frames.length > 0 && !older.gone)
  t.ok(
    older.frames.every(({ number }) => number < FRAME.status),
    'older peers get no new frames'
  )
})

test('a new peer receives the records of 1,000 nodes with their ages', timeout, async (t) => {
  const relay = await makeNode(t, network, { knows })
  for (let index = 0; index < 1_000; index++) {
    relay.gossip.status.table.add({ ...makeRecord(`web-${index}`, 1, network.id), ageMs: DAY })
  }
  const { table } = (await makeNode(t, network, via(relay))).gossip.status
  await waitFor('all records', () => table.size === 1_000)
  t.ok(table.list().every(({ ageMs }) => ageMs >= DAY && ageMs < DAY + MINUTE))
})

test('an older record shows a clone only if its signature is valid', timeout, async (t) => {
  let wallMs = nowMs
  const node = await makeNode(t, network, { knows, wallMs: () => wallMs })
  const { status } = node.gossip
  status.report({ pair, read: () => makeReport({ name: `at ${wallMs}` }) })
  await status.flush()
  wallMs += MINUTE
  await status.flush()
  const greeting = encodeHello({ ...hello, features: HELLO_FEATURE.status })
  const peer = await dialAsRogue(t, network, { address: node.gossip.address()!, greeting })
  await waitFor('an offer', () => peer.frames.some(({ number }) => number === FRAME.statusHave))
  // A record from the first second may be of the node's last run.
  await sleep(2 * SECOND)
  const send = (...records: StatusRecord[]) =>
    peer.channel.send(FRAME.status, statusFrame.encode(records))
  const older = makeRecord('web', nowMs + 1, network.id)
  send({ ...older, signature: alloc(64) }, makeRecord('other', 1, network.id))
  await waitFor('the other record', () => status.table.size === 2)
  t.absent(status.hasClone)
  send(older)
  await waitFor('the alarm', () => status.hasClone)
  t.is(node.events.filter(({ event }) => event === 'alarm').length, 1)
})

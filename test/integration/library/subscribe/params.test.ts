// A subscription validates parameters against the release's schema, and uses the defaults when
// a release sets none.
import { existsSync } from 'node:fs'
import test from 'brittle'
import {
  subscribeTo,
  nextEvent,
  socketTimeout
} from '../../../support/library/subscription-helpers.ts'
import { immediatePolicy, LoopbackPublisher } from '../../../support/library/loopback-publisher.ts'
import { codeOf } from '../../../support/error-code.ts'

const size = { type: 'integer', min: 1, max: 9, default: 2 }
const otaJson = (params: object): string =>
  JSON.stringify({ ota: 1, name: 'app', start: ['node', 'x'], state: { class: 'none' }, params })

test(
  'params() follows the running release and never violates the schema',
  socketTimeout,
  async (t) => {
    const publisher = await LoopbackPublisher.create(t)
    const subscription = subscribeTo(t, publisher)
    const events = subscription[Symbol.asyncIterator]()
    const ship = async (seq: number, files: Record<string, string>): Promise<string> => {
      const { name } = await publisher.release(seq, files, { policy: immediatePolicy })
      await nextEvent(events, 'turn')
      return name
    }
    const schema = { 'ota.json': otaJson({ size }) }
    const first = await ship(1, { ...schema, 'params.json': '{"size":7}' })
    await subscription.fetch(first, publisher.folder('one'))
    t.alike(subscription.params(), {}, 'nothing runs yet')
    subscription.running(first)
    t.alike(subscription.params(), { size: 7 })

    const second = await ship(2, { ...schema, x: 'code' })
    await subscription.fetch(second, publisher.folder('two'))
    subscription.running(second)
    t.alike(subscription.params(), { size: 2 }, 'the previous values do not carry over')

    const third = await ship(3, { ...schema, 'params.json': '{"size":70}' })
    t.is(await codeOf(subscription.fetch(third, publisher.folder('three'))), 'BAD_TREE')
    t.absent(existsSync(publisher.folder('three')))
    t.alike(subscription.params(), { size: 2 })
  }
)

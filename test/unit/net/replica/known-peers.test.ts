/** Tests the file of known peer addresses. */
import test from 'brittle'
import { alloc, fromText, toText } from '../../../../lib/core/base/bytes.ts'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import type { Log } from '../../../../lib/core/base/ports.ts'
import { openPeerCache } from '../../../../lib/net/replica/network.ts'
import { MemoryDisk } from '../../../support/core/memory-disk.ts'

const path = 'daemon/peers'

function captureLog(): { log: Log; events: string[] } {
  const events: string[] = []
  return { events, log: (event) => void events.push(event) }
}

async function refuse(): Promise<never> {
  throw new OtaError('NO_PERMISSION', 'not for us')
}

test('known peers survive a restart, one per line', async (t) => {
  const disk = new MemoryDisk()
  const { log } = captureLog()
  const first = await openPeerCache(disk, log, path)
  t.alike(first.saved, [], 'nothing is known yet')
  first.keep(['10.0.0.1:1#a'])
  first.keep(['10.0.0.1:1#a', '10.0.0.2:2#b'])
  const lines = async (): Promise<number> =>
    toText((await disk.read(path)) ?? alloc(0)).split('\n').length
  while ((await lines()) < 3) await Promise.resolve()
  t.alike((await openPeerCache(disk, log, path)).saved, ['10.0.0.1:1#a', '10.0.0.2:2#b'])
})

test('an unreadable peers file does not prevent startup', async (t) => {
  const disk = new MemoryDisk()
  const { log, events } = captureLog()
  await disk.writeDurable(path, fromText('x'.repeat(65_537)))
  t.alike((await openPeerCache(disk, log, path)).saved, [])
  const closed = Object.assign(new MemoryDisk(), { read: refuse, writeDurable: refuse })
  const store = await openPeerCache(closed, log, path)
  t.alike(store.saved, [])
  store.keep(['10.0.0.1:1#a'])
  while (events.length < 2) await new Promise((resolve) => setImmediate(resolve))
  t.alike(events, ['peers-file', 'peers-file'], 'both errors are logged, not thrown')
})

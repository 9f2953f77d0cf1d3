// A running node gets statements and bundles at each limit, and just above it.
import test from 'brittle'
import { alloc, concat, u32le, type Bytes } from '../../../lib/core/base/bytes.ts'
import * as limits from '../../../lib/core/base/limits.ts'
import { STATEMENT } from '../../../lib/core/records/authority/statement.ts'
import { parseJoin } from '../../../lib/core/trust/join-string.ts'
import { Site } from '../../support/daemon/damage/site.ts'
import { rawStatement, writeBundle, type Contents } from '../../support/daemon/raw-bundle.ts'

/** A type that nodes relay without reading its body. */
const unknownType = 200
/** The tag, the network, the type and a length of three bytes. */
const envelopeBytes = 'upswell/statement/1'.length + 32 + 1 + 3

const times = (count: number, size: number): number[] => Array<number>(count).fill(size)

function numbered(index: number, size: number): Bytes {
  return concat([u32le(index), alloc(size - 4)])
}

/** By limit: contents that are `over` above it. */
function contentsFor(network: Bytes, over: number): Readonly<Record<string, Contents>> {
  const one = (type: number, bytes: number, entries: readonly number[] = []): Contents => ({
    records: [rawStatement(network, type, alloc(bytes - envelopeBytes), entries)]
  })
  const sized = (index: number, bytes: number): Bytes => {
    const entries = times(98, limits.entryBytesMax)
    const base = rawStatement(network, unknownType, alloc(1_000), entries).length - 1_000
    return rawStatement(network, unknownType, numbered(index, bytes - base), entries)
  }
  const small = (index: number): Bytes => rawStatement(network, unknownType, numbered(index, 4))
  const count = Math.ceil(limits.offlineRecordsBytesMax / limits.statementBytesMax)
  const each = Math.floor(limits.offlineRecordsBytesMax / count)
  const rest = limits.offlineRecordsBytesMax - count * each + over
  return {
    release: one(STATEMENT.release, limits.releaseBytesMax + over),
    trust: one(STATEMENT.trust, limits.trustBytesMax + over),
    'other statement': one(unknownType, limits.authorityBytesMax + over),
    'statement with signatures': { records: [sized(0, limits.statementBytesMax + over)] },
    signature: one(unknownType, 1_000, [limits.entryBytesMax + over]),
    signatures: one(STATEMENT.control, 1_000, times(limits.statementEntriesMax + over, 1)),
    'signatures on a trust': one(STATEMENT.trust, 1_000, times(limits.trustEntriesMax + over, 1)),
    evidence: { records: [alloc(limits.evidenceBytesMax + over).fill(1)] },
    records: {
      records: Array.from({ length: limits.offlineRecordsMax + over }, (_, i) => small(i))
    },
    'size of the records': {
      records: Array.from({ length: count }, (_, i) => sized(i, each + (i < rest ? 1 : 0)))
    },
    cores: {
      blocks: Array.from({ length: limits.offlineCoresMax + over }, (_, i) => numbered(i, 4))
    },
    block: { blocks: [alloc(limits.coreBlockBytesMax + over)] }
  }
}

test('only what exceeds a limit is refused for its size', { timeout: 400_000 }, async (t) => {
  const site = await Site.create(t)
  const { node } = await site.install()
  const { network } = parseJoin(site.publisher.joinString)
  const path = site.publisher.signers.file('limit.bundle')
  for (const over of [0, 1]) {
    for (const [name, contents] of Object.entries(contentsFor(network, over))) {
      await writeBundle(path, network, contents)
      // Nobody has signed the contents, so the node refuses them in either case.
      const { code, message } = (await node.command('import', path)).final ?? {}
      // The trust of this small network allows fewer signatures than any trust could.
      const isForTrust = message?.endsWith('at most 4 allowed') === true
      const isTooLarge = (code === 'OVER_LIMIT' && !isForTrust) || code === 'LENGTH_EXCEEDED'
      t.ok(isTooLarge === (over === 1) && code !== 'INTERNAL', `${name} + ${over}: ${message}`)
    }
  }
  await node.serves('1.0.0 has data')
})

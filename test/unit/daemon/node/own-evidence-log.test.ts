// A node signs each piece of evidence once, despite crashes and disk errors. Two versions under one
// number would be equivocation and exclude the node's evidence.
import test from 'brittle'
import { assert, property, uint8Array } from 'fast-check'
import { concat, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import { OwnEvidenceLog } from '../../../../lib/core/authority/own-evidence-log.ts'
import type { Evidence, EvidenceDraft } from '../../../../lib/core/records/evidence/types.ts'
import { verifyEvidence } from '../../../../lib/core/trust/sign.ts'
import { MemoryDisk } from '../../../support/core/memory-disk.ts'
import { idOf, nodePair } from '../../../support/core/statements.ts'

const path = 'home/daemon/said'
const identity = { network: idOf(1), pair: nodePair(1) }
const tsS = 1_760_000_000

function draft(overrides: Partial<EvidenceDraft> = {}): EvidenceDraft {
  const enrol = { arm: 'canary', stratum: 1, dataMask: 0 } as const
  const subject = idOf(2).slice(0, 16)
  return {
    subject,
    stage: 1,
    interval: 0,
    seq: 0,
    ttlS: 0,
    body: { tag: 'enrol', enrol },
    ...overrides
  }
}

/** Distinct drafts, one per stage. */
const drafts = [1, 2, 3, 4, 5].map((stage) => draft({ stage }))

async function open(disk: MemoryDisk): Promise<OwnEvidenceLog> {
  return await OwnEvidenceLog.open(disk, path, identity)
}

function wires(evidence: readonly Evidence[]): readonly Bytes[] {
  return evidence.map(({ wire }) => wire)
}

async function bytesOn(disk: MemoryDisk): Promise<Bytes> {
  return (await disk.read(path)) ?? new Uint8Array()
}

test('the same draft yields the same bytes after a restart', async (t) => {
  const disk = new MemoryDisk()
  const before = await (await open(disk)).signOnce(drafts, tsS)
  const log = await open(disk.fork())
  const after = await log.signOnce(drafts, tsS + 3_600)
  t.alike(wires(after), wires(before), 'also at another time')
  t.alike(wires(log.all()), wires(before), 'all evidence is restored')
  t.ok(after.every(verifyEvidence))
  t.is(after[0]?.tsS, tsS)
})

test('duplicate drafts in one call are signed once', async (t) => {
  const disk = new MemoryDisk()
  const log = await open(disk)
  const [first, second] = await log.signOnce([draft(), draft()], tsS)
  t.is(first, second)
  t.is(log.all().length, 1)
  await log.signOnce([draft()], tsS + 1)
  t.is(disk.journal.length, 1, 'nothing is written twice')
})

test('drafts that differ in stage, interval, subject or type are signed separately', async (t) => {
  const log = await open(new MemoryDisk())
  const verdict = { tag: 'verdict', verdict: { word: 'halted' } } as const
  const others = [
    draft(),
    draft({ stage: 2 }),
    draft({ interval: 1 }),
    draft({ subject: idOf(3).slice(0, 16) }),
    draft({ body: verdict, seq: 1 })
  ]
  const evidence = await log.signOnce(others, tsS)
  t.is(new Set(evidence).size, others.length)
})

test('evidence is returned only once it is durable', async (t) => {
  const disk = new MemoryDisk()
  const log = await open(disk)
  disk.beforeWrite = () => {
    throw new OtaError('NO_SPACE', 'the disk is full')
  }
  await t.exception(log.signOnce([draft()], tsS), /the disk is full/)
  t.alike(log.all(), [], 'a failed write is not recorded')
  disk.beforeWrite = () => {}
  const [late] = await log.signOnce([draft()], tsS + 60)
  t.is(late?.tsS, tsS + 60)
  const again = await (await open(disk.fork())).signOnce([draft()], tsS + 120)
  t.alike(again[0]?.wire, late?.wire, 'one statement per sequence number')
  t.alike(disk.journal, [`write ${path}`], 'rewritten, in case the append was partial')
})

test('a torn tail is truncated and complete records are kept', async (t) => {
  const disk = new MemoryDisk()
  const whole = wires(await (await open(disk)).signOnce(drafts, tsS))
  const bytes = await bytesOn(disk)
  const ends = whole.map((_, i) => {
    return whole.slice(0, i + 1).reduce((sum, wire) => sum + 2 + wire.byteLength, 0)
  })
  for (let at = 0; at < bytes.byteLength; at += 3) {
    const torn = new MemoryDisk()
    await torn.append(path, bytes.slice(0, at))
    const log = await open(torn)
    const kept = ends.filter((end) => end <= at).length
    if (log.all().length !== kept) return t.fail(`${log.all().length} of ${kept} at ${at}`)
    if ((await bytesOn(torn)).byteLength !== (ends[kept - 1] ?? 0)) return t.fail(`rest at ${at}`)
  }
  t.is(ends.at(-1), bytes.byteLength)
})

test('a record appended after a torn tail is readable', async (t) => {
  const disk = new MemoryDisk()
  await (await open(disk)).signOnce([drafts[0]!, drafts[1]!], tsS)
  await disk.truncate(path, (await bytesOn(disk)).byteLength - 1)
  const log = await open(disk)
  await log.signOnce([drafts[2]!], tsS)
  const stages = (await open(disk.fork())).all().map(({ stage }) => stage)
  t.alike(stages, [1, 3])
})

test('trailing garbage and records of another network are ignored', async (t) => {
  await assert(
    property(uint8Array({ maxLength: 300 }), async (rest) => {
      const disk = new MemoryDisk()
      const [first] = await (await open(disk)).signOnce([draft()], tsS)
      await disk.append(path, rest)
      const log = await open(disk)
      const matches = log.all().filter(({ wire }) => concat([wire]).join() === first!.wire.join())
      if (matches.length !== 1) throw new Error('a whole statement was lost')
    }),
    { numRuns: 100 }
  )
  const disk = new MemoryDisk()
  await (
    await OwnEvidenceLog.open(disk, path, { ...identity, network: idOf(9) })
  ).signOnce([draft()], tsS)
  t.alike((await open(disk)).all(), [])
})

test('pruning removes records from memory and from the file', async (t) => {
  const disk = new MemoryDisk()
  const log = await open(disk)
  await log.signOnce(drafts, tsS)
  const size = (await bytesOn(disk)).byteLength
  await log.prune(() => true)
  t.alike(disk.journal, [`append ${path}`], 'no write without a change')
  await log.prune(({ stage }) => stage > 3)
  t.alike(disk.journal.at(-1), `write ${path}`)
  t.ok((await bytesOn(disk)).byteLength < size)
  const after = await open(disk.fork())
  t.alike(wires(after.all()), wires(log.all()))
  t.is(after.all().length, 2)
})

test('a stage gets one verdict of each kind', async (t) => {
  const words = ['widen-to', 'completed', 'halted'] as const
  const verdicts = words.map((word) =>
    draft({ seq: 1, body: { tag: 'verdict', verdict: { word } } })
  )
  const disk = new MemoryDisk()
  const signed = await (await open(disk)).signOnce(verdicts, tsS)
  t.alike(
    signed.map(({ body }) => body),
    verdicts.map(({ body }) => body)
  )
  t.alike(wires(await (await open(disk.fork())).signOnce(verdicts, tsS + 1)), wires(signed))
})

import { Authority } from '../../../lib/core/authority/authority.ts'
import { alloc, concat, fromText, toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { crc32 } from '../../../lib/core/records/crc.ts'
import type { JournalDraft } from '../../../lib/core/records/journal-line.ts'
import { decodeJournal, encodeJournalLine } from '../../../lib/core/records/journal.ts'
import {
  decodePointer,
  encodePointer,
  type Pointer
} from '../../../lib/core/records/current-pointer.ts'
import type { TrustState } from '../../../lib/core/trust/state/trust-state.ts'
import { emptyTrustState } from '../../../lib/core/trust/state/derive-state.ts'
import { formatJoin } from '../../../lib/core/trust/join-string.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { bareNode } from '../../support/core/authority.ts'
import type { MemoryDisk } from '../../support/core/memory-disk.ts'
import { idOf, idOfStatement, testNowMs, wire } from '../../support/core/statements.ts'
import type { FuzzRandom } from './random.ts'
import { mutateBytes, mutateValue, splice } from './mutate.ts'
import { findAdmissionViolation } from './oracle.ts'
import {
  attempt,
  assertSanity,
  refusedWith,
  type FuzzInput,
  type Outcome,
  type Target
} from './target.ts'
import { network, samples, fullHistory } from './corpus.ts'

/** Fuzzes start-up from a corrupted or tampered statement folder. */
export const folders: Target = { name: 'authority folders', weight: 3, sanity, run }

/** Fuzzes the journal and the pointer to the active release. */
export const journals: Target = {
  name: 'journals',
  weight: 2,
  sanity: sanityOfJournals,
  run: runJournal
}

const folder = 'home/statements'
let disk: MemoryDisk | null = null

/** A disk with the full statement history, built once and copied for each run. */
async function populatedDisk(): Promise<MemoryDisk> {
  if (disk !== null) return disk
  const node = await bareNode(network)
  await node.take(...fullHistory)
  const late = samples.find(({ name }) => name === 'trust 3')!.statement
  await node.take({ ...late, entries: late.entries.slice(0, 1) })
  disk = node.disk
  return disk
}

async function open(target: MemoryDisk): Promise<TrustState> {
  const options = { folder, join: formatJoin(network.id), nowMs: () => testNowMs }
  return (await Authority.open(target, () => {}, options)).trustState
}

async function sanity(): Promise<void> {
  const trustState = await open((await populatedDisk()).fork())
  assertSanity(trustState.trust?.body.version === 2, 'a good folder')
  // Of four, the first has lost a signer to trust 2.
  assertSanity(trustState.releases.length === 3, 'a good folder holds its releases')
}

async function run(random: FuzzRandom, offered: FuzzInput): Promise<Outcome> {
  const copy = (await populatedDisk()).fork()
  for (let times = 1 + random.below(3); times > 0; times--) await damage(copy, random, offered)
  return await attempt(() => open(copy), checkLoadedState)
}

/**
 * Checks the signatures of all loaded statements. Known resumes are exempt: a stored resume stays
 * in effect without being recounted (S65).
 */
function checkLoadedState(trustState: TrustState): string | null {
  const stored = [...trustState.held].filter(([hex, { parsed, status }]) => {
    const isKnownResume =
      parsed.tag === 'control' && parsed.known.body.action === 'resume' && knownIds.has(hex)
    // Pending statements have no effect and are not advertised.
    return !isKnownResume && status.tag !== 'pending'
  })
  return findAdmissionViolation(
    emptyTrustState(network.id),
    { ...trustState, held: new Map(stored) },
    knownIds
  )
}

const knownIds = new Set(fullHistory.map((statement) => toHex(idOfStatement(statement))))

async function damage(target: MemoryDisk, random: FuzzRandom, offered: FuzzInput): Promise<void> {
  const files = target.files()
  const path = random.pick(files)
  const bytes = (await target.read(path)) ?? alloc(0)
  const other = random.pick(files)
  const otherBytes = (await target.read(other)) ?? alloc(0)
  offered.what += ` ${path}`
  switch (random.below(8)) {
    case 0:
      return await target.remove(path)
    case 1:
      return await target.writeDurable(path, otherBytes)
    case 2:
      return await target.rename(path, path.replace('/trusted/', '/pending/'))
    case 3:
      return await target.rename(path, path.replace('/pending/', '/trusted/'))
    case 4: {
      // Plant an under-signed statement in the trusted folder.
      const { statement } = random.pick(samples)
      const few = { ...statement, entries: statement.entries.slice(0, random.below(3)) }
      const name = toZ32(idOfStatement(statement))
      offered.bytes = wire(few)
      return await target.writeDurable(`${folder}/trusted/${name}`, offered.bytes)
    }
    case 5:
      offered.bytes = splice(bytes, otherBytes, random)
      return await target.writeDurable(path, offered.bytes)
    default:
      offered.bytes = mutateBytes(bytes, random)
      return await target.writeDurable(path, offered.bytes)
  }
}

const pair = { release: toZ32(idOf(1)), gen: '1-1' }
const pointer: Pointer = {
  ...pair,
  v: 1,
  seq: 4,
  op: 2,
  phase: 'committed',
  prev: { ...pair, back: 'code' }
}
const drafts: readonly JournalDraft[] = [
  {
    tag: 'base',
    lastOp: 2,
    pointer,
    lastGood: null,
    gcAt: null,
    held: false,
    handover: 'overlap',
    level: 0,
    prevLevel: 0,
    restarts: true
  },
  { tag: 'hold', on: true },
  { tag: 'gc', release: null },
  { tag: 'note', key: 'rollout', part: 0, parts: 1, text: '{}' }
]
const lines = drafts.map((draft, i) => encodeJournalLine(draft, i + 1, testNowMs))

function sanityOfJournals(): void {
  assertSanity(decodePointer(encodePointer(pointer)).seq === 4, 'a good pointer')
  const { fault, lines: read } = decodeJournal(concat(lines))
  assertSanity(fault === null && read.length === lines.length, 'a good journal')
}

/** Encodes a line with a valid checksum, so that its content gets parsed. */
function withChecksum(value: unknown): Bytes {
  const json = JSON.stringify(value) ?? 'null'
  return fromText(`${crc32(fromText(json))} ${json}\n`)
}

async function runJournal(random: FuzzRandom, offered: FuzzInput): Promise<Outcome> {
  if (random.chance(1, 2)) {
    offered.what = 'a pointer'
    offered.bytes = random.chance(1, 2)
      ? mutateBytes(encodePointer(pointer), random)
      : withChecksum(mutateValue(pointer, random, true))
    return await attempt(
      () => decodePointer(offered.bytes),
      ({ seq, op }) => (seq >= 0 && op >= 0 ? null : 'a number out of range')
    )
  }
  offered.what = 'a journal'
  offered.bytes = mutatedJournal(random)
  const { fault, goodBytes } = decodeJournal(offered.bytes)
  const isPast = goodBytes > offered.bytes.byteLength
  if (fault !== null && !isPast) return refusedWith(fault)
  return { codes: [], taken: true, fault: isPast ? 'it reads past its end' : null }
}

function mutatedJournal(random: FuzzRandom): Bytes {
  switch (random.below(3)) {
    case 0:
      return mutateBytes(concat(lines), random)
    case 1:
      return concat(Array.from({ length: 4 }, () => random.pick(lines)))
    default: {
      const at = random.below(drafts.length)
      const line = { v: 1, seq: at + 1, ts: testNowMs, ...drafts[at]! }
      return concat(
        lines.map((old, i) => (i === at ? withChecksum(mutateValue(line, random, true)) : old))
      )
    }
  }
}

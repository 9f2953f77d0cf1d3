// Tests the signing journal on a real disk, the line encoding and threshold checks.
import test from 'brittle'
import { appendFileSync, readFileSync } from 'node:fs'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realRandom } from '../../../../lib/host/system/random.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { pathsInHome, type PublisherContext } from '../../../../lib/publisher/context.ts'
import { fromLine, toLine } from '../../../../lib/core/trust/z32-file.ts'
import {
  highestSigned,
  journalSignature,
  signingSlots
} from '../../../../lib/publisher/keys/signing-journal.ts'
import {
  checkThresholds,
  explainTrust,
  trustWarnings
} from '../../../../lib/publisher/drafts/initial-trust.ts'
import type { Control } from '../../../../lib/core/records/authority/control.ts'
import { ROLE, type Member } from '../../../../lib/core/records/authority/roles.ts'
import type { Body } from '../../../../lib/core/records/authority/statement.ts'
import type { Trust } from '../../../../lib/core/records/authority/trust.ts'
import { codeOf } from '../../../support/error-code.ts'

const id = (byte: number) => new Uint8Array(32).fill(byte)
const place = { slot: 'trust x 2', text: 'trust 2' }

async function createContext(home: string): Promise<PublisherContext> {
  const disk = realDisk()
  const places = pathsInHome(home)
  await disk.makeFolder(places.keys)
  return { disk, random: realRandom(), clock: realClock(), paths: places }
}

test('a number is signed for one statement only, also after a restart (S98)', async (t) => {
  const home = await t.tmp()
  const first = await createContext(home)
  await journalSignature(first, 'a', { id: id(1), slots: [place] })
  await journalSignature(first, 'a', { id: id(1), slots: [place] })
  const second = await createContext(home)
  const other = journalSignature(second, 'a', { id: id(2), slots: [place] })
  t.is(await codeOf(other), 'EQUIVOCATION')
  t.is(await codeOf(journalSignature(second, 'b', { id: id(2), slots: [place] })), null)
  const text = readFileSync(`${home}/keys/a.journal`, 'utf8')
  t.is(text.split('\n').length, 2, 'signing the same statement twice adds one line')
})

test('when two processes sign the same number concurrently, one is refused (S98)', async (t) => {
  const context = await createContext(await t.tmp())
  const { disk } = context
  // Force the worst interleaving: both read the journal before either writes.
  const waiting: (() => void)[] = []
  const racing = {
    ...context,
    disk: {
      ...disk,
      append: async (path: string, bytes: Uint8Array) => {
        await new Promise<void>((resolve) => {
          waiting.push(resolve)
          if (waiting.length === 2) for (const go of waiting) go()
        })
        await disk.append(path, bytes)
      }
    }
  }
  const codes = await Promise.all(
    [1, 2].map(async (byte) => {
      return await codeOf(journalSignature(racing, 'a', { id: id(byte), slots: [place] }))
    })
  )
  t.is(codes.filter((code) => code === null).length, 1, 'one signs')
  t.ok(codes.includes('EQUIVOCATION'), 'one does not')
  const again = await codeOf(journalSignature(context, 'a', { id: id(3), slots: [place] }))
  t.is(again, 'EQUIVOCATION')
})

test('resume is the only control that reserves a number', (t) => {
  const control = (action: Control['action'], resume: number): Body => ({
    tag: 'control',
    control: {
      head: { trustVersion: 1, trustId: id(1), issuedMs: 0 },
      action,
      release: id(7),
      resume,
      floor: { tag: 'none' },
      stage: action === 'widen' ? 2 : 0,
      lifts: [],
      exclude: [],
      reason: '',
      ext: []
    }
  })
  for (const action of ['pause', 'abort', 'widen'] as const) {
    t.alike(signingSlots(id(1), control(action, 1)), [], action)
  }
  const [one] = signingSlots(id(1), control('resume', 1))
  const [two] = signingSlots(id(1), control('resume', 2))
  t.not(one?.slot, two?.slot)
  t.ok(one?.text.startsWith('resume 1 of '))
})

test('the highest signed number is found across all local keys', async (t) => {
  const context = await createContext(await t.tmp())
  t.is(await highestSigned(context, id(1), { tag: 'trust' }), null)
  for (const [label, version] of [
    ['a', 2],
    ['b', 5]
  ] as const) {
    const places = signingSlots(id(1), { tag: 'trust', trust: trustOf(version, 3, 2) })
    await journalSignature(context, label, { id: id(version), slots: places })
  }
  t.is(await highestSigned(context, id(1), { tag: 'trust' }), 5)
  t.is(await highestSigned(context, id(2), { tag: 'trust' }), null, 'another network')
  t.is(await highestSigned(context, id(1), { tag: 'draw' }), null)
})

test('a truncated last line is dropped, and a damaged line is an error', async (t) => {
  const context = await createContext(await t.tmp())
  await journalSignature(context, 'a', { id: id(1), slots: [place] })
  appendFileSync(`${context.paths.keys}/a.journal`, 'torn')
  await journalSignature(context, 'a', { id: id(3), slots: [{ slot: 's', text: 's' }] })
  t.is(await codeOf(journalSignature(context, 'a', { id: id(4), slots: [place] })), 'EQUIVOCATION')
  appendFileSync(`${context.paths.keys}/a.journal`, 'damaged\n')
  const damaged = journalSignature(context, 'a', { id: id(1), slots: [place] })
  t.is(await codeOf(damaged), 'JOURNAL_DAMAGED')
})

test('trust 1 reserves no number, because each draft is a new network', (t) => {
  t.alike(signingSlots(id(0), { tag: 'trust', trust: trustOf(1, 3, 2) }), [])
  t.is(signingSlots(id(1), { tag: 'trust', trust: trustOf(2, 3, 2) }).length, 1)
})

test('a line must be z-base-32', async (t) => {
  const bytes = new Uint8Array([1, 2, 3, 250])
  t.alike([...fromLine(toLine(bytes), 'x')], [...bytes])
  for (const text of ['', ' ', 'a b', 'ABC', 'yyyyyyl', '{}']) {
    await t.exception(() => fromLine(new TextEncoder().encode(text), 'x'), /is empty|is damaged/)
  }
})

test('a line wrapped in transit still decodes', (t) => {
  const bytes = new Uint8Array(100).fill(7)
  const line = new TextDecoder().decode(toLine(bytes))
  const broken = `${line.slice(0, 60)}\r\n  ${line.slice(60)}\n`
  t.alike([...fromLine(new TextEncoder().encode(broken), 'x')], [...bytes])
})

test('thresholds that two disjoint groups can meet need an override (S95)', async (t) => {
  const cases: readonly [number, number, boolean][] = [
    [1, 1, true],
    [2, 1, false],
    [3, 2, true],
    [4, 2, false],
    [4, 3, true],
    [5, 3, true]
  ]
  for (const [size, need, fits] of cases) {
    const trust = trustOf(1, size, need)
    if (fits) await t.execution(() => checkThresholds(trust, false))
    else await t.exception(() => checkThresholds(trust, false), /could sign twice/)
    await t.execution(() => checkThresholds(trust, true))
  }
  await t.exception(() => checkThresholds(trustOf(1, 2, 3), true), /needs 3 of 2 keys/)
})

test('the trust summary says how many signers may be lost', (t) => {
  t.ok(explainTrust(trustOf(1, 3, 2))[1]?.startsWith('releasing survives the loss of 1 key,'))
  t.ok(explainTrust(trustOf(1, 5, 3))[1]?.startsWith('releasing survives the loss of 2 keys,'))
  t.is(trustWarnings(trustOf(1, 3, 2)).length, 0)
  t.is(trustWarnings(trustOf(1, 3, 3)).length, 2)
  t.ok(trustWarnings(trustOf(1, 1, 1))[0]?.includes('can sign alone'))
})

function trustOf(version: number, size: number, threshold: number): Trust {
  const members = Array.from({ length: size }, (_, index): Member => {
    return { key: id(index + 1), label: `s${index}`, draw: null, organisation: null }
  })
  const roles = [ROLE.root, ROLE.release].map((role) => ({ role, threshold, members }))
  return {
    name: 'demo',
    version,
    epoch: 1,
    issuedMs: 0,
    expiresMs: 365 * 86_400_000,
    roles: [...roles, { role: ROLE.brake, threshold: 1, members }],
    membership: 'open',
    access: 'any',
    feeds: [],
    protoLow: 1,
    protoHigh: 1,
    ext: []
  }
}

import sodium from 'sodium-native'
import { alloc, equal, fromText, toText, type Bytes } from '../../../lib/core/base/bytes.ts'
import { decodeInvite } from '../../../lib/core/records/authority/membership.ts'
import {
  cardCanonical,
  decodeInviteFile,
  encodeAnswer,
  encodeCard,
  encodeInviteFile,
  encodeRequest
} from '../../../lib/core/records/signer-exchange.ts'
import { pathsInHome, type PublisherContext } from '../../../lib/publisher/context.ts'
import { readCard } from '../../../lib/publisher/keys/card.ts'
import { fromLine, toLine } from '../../../lib/core/trust/z32-file.ts'
import {
  draftFromStatement,
  readAnswers,
  readRequest
} from '../../../lib/publisher/drafts/request.ts'
import { formatJoin, parseJoin } from '../../../lib/core/trust/join-string.ts'
import { sign } from '../../../lib/core/trust/keys.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { MemoryDisk } from '../../support/core/memory-disk.ts'
import {
  entryOf,
  idOf,
  idOfStatement,
  makeAnchor,
  person,
  testNowMs
} from '../../support/core/statements.ts'
import type { FuzzRandom } from './random.ts'
import { invites } from './memberships.ts'
import { mutateBytes, mutateValue, splice } from './mutate.ts'
import {
  attempt,
  assertSanity,
  tryEncode,
  type FuzzInput,
  type Outcome,
  type Target
} from './target.ts'
import { network, samples, startStates } from './corpus.ts'

/** Fuzzes the one-line files that signers exchange: requests, answers, cards and invites. */
export const signerFiles: Target = {
  name: 'papers',
  weight: 10,
  sanity: sanityOfFiles,
  run: runFiles
}

/** Fuzzes join strings. */
export const joins: Target = {
  name: 'join strings',
  weight: 3,
  sanity: sanityOfJoins,
  run: runJoin
}

const release = samples.find(({ name }) => name === 'release 1')!.statement
const draft = draftFromStatement(release)
const trustDraft = draftFromStatement(samples.find(({ name }) => name === 'trust 2')!.statement)
const trustState = startStates.find(({ name }) => name === 'trust 1 and its life')!.trustState
const stored = trustState.releases.find(({ id }) => equal(id, draft.id))!
const fields = { label: 'p7', key: person(7).key, feed: idOf(9), draw: null }
const drawn = { ...fields, draw: { root: makeAnchor(7).root, first: 0 } }
const join = { version: 2, trustId: idOf(3) }

// Requests exist only for supported statement types.
const readable = samples.filter(({ body }) => body !== null)
const requests = readable.map(({ statement }) => encodeRequest(statement))
const answer = encodeAnswer({ statement: idOfStatement(release), entry: entryOf(release, 1) })
const cards = [fields, drawn].map((item) => encodeCard(item, (bytes) => sign(bytes, person(7))))
const inviteFiles = invites.map((bytes) =>
  encodeInviteFile({ invite: decodeInvite(bytes), seed: alloc(32).fill(7), join })
)
const all: readonly Bytes[] = [...requests, answer, ...cards, ...inviteFiles]

const path = '/desk/paper'

/** A publisher context whose disk contains one file. */
async function contextWith(line: Bytes): Promise<PublisherContext> {
  const disk = new MemoryDisk()
  await disk.writeDurable(path, line)
  const clock = { wallMs: () => testNowMs, steadyMs: () => 0, after: () => () => {} }
  return {
    disk,
    clock,
    paths: pathsInHome('/desk'),
    random: { next: () => 0, fill: (bytes) => bytes }
  }
}

interface Reader {
  readonly good: readonly Bytes[]
  /** Runs the real reader and validates anything it accepts. */
  readonly read: (line: Bytes) => Promise<Outcome>
}

const same = (a: Bytes, line: Bytes): boolean => toZ32(a) === toText(line).replaceAll(/\s/g, '')

const readers: readonly Reader[] = [
  {
    good: requests,
    read: async (line) => {
      const { disk } = await contextWith(line)
      return await attempt(
        () => readRequest(disk, path),
        ({ statement }) => (same(encodeRequest(statement), line) ? null : 'non-canonical request')
      )
    }
  },
  {
    good: [answer],
    read: async (line) => {
      const context = await contextWith(line)
      return await attempt(
        async () => await readAnswers(context, [path], draft, []),
        ({ own }) => {
          const [entry] = own
          const bytes = entry && encodeAnswer({ statement: draft.id, entry })
          return bytes !== undefined && same(bytes, line) ? null : 'mismatched answer'
        }
      )
    }
  },
  {
    // A trust draft also accepts, and verifies, answers that re-sign stored releases.
    good: [answer],
    read: async (line) => {
      const context = await contextWith(line)
      return await attempt(
        async () => await readAnswers(context, [path], trustDraft, [stored]),
        ({ own, releases }) => {
          const [entry] = releases.map((item) => item.entry)
          if (entry === undefined) return own.length === 1 ? null : 'an answer to nothing'
          const [key, signature] = [entry.bytes.slice(0, 32), entry.bytes.slice(32, 96)]
          const message = release.canonical
          const isSigned = sodium.crypto_sign_verify_detached(signature, message, key)
          return isSigned ? null : 'invalid answer signature'
        }
      )
    }
  },
  {
    good: cards,
    read: async (line) =>
      await attempt(
        async () => await readCard(await contextWith(line), path),
        (card) => {
          const message = cardCanonical(card)
          const { signature, key } = card
          if (
            !same(
              encodeCard(card, () => signature),
              line
            )
          )
            return 'non-canonical card'
          const isSigned = sodium.crypto_sign_verify_detached(signature, message, key)
          return isSigned ? null : 'invalid card signature'
        }
      )
  },
  {
    good: inviteFiles,
    read: async (line) =>
      await attempt(
        () => decodeInviteFile(fromLine(line, 'invite')),
        (file) => (same(encodeInviteFile(file), line) ? null : 'non-canonical invite')
      )
  }
]

async function sanityOfFiles(): Promise<void> {
  for (const { good, read } of readers) {
    for (const bytes of good) {
      const { taken, fault } = await read(toLine(bytes))
      assertSanity(taken && fault === null, 'a valid file is rejected')
    }
  }
}

async function runFiles(random: FuzzRandom, offered: FuzzInput): Promise<Outcome> {
  const reader = random.pick(readers)
  const bytes = random.pick(reader.good)
  offered.what = 'a signer file'
  offered.bytes = mutatedLine(bytes, random)
  return await reader.read(offered.bytes)
}

function mutatedLine(bytes: Bytes, random: FuzzRandom): Bytes {
  switch (random.below(6)) {
    case 0:
      return mutateBytes(toLine(bytes), random)
    case 1:
      return toLine(random.pick(all))
    case 2:
      return toLine(splice(bytes, random.pick(all), random))
    case 3:
      return toLine(otherCard(random))
    default:
      return toLine(mutateBytes(bytes, random))
  }
}

/** Mutates a card and signs it with its own key, another key or the old signature. */
function otherCard(random: FuzzRandom): Bytes {
  const card = mutateValue(random.chance(1, 2) ? fields : drawn, random)
  const old = random.pick(cards).slice(-64)
  const signers = [person(7), person(8), null]
  const signer = random.pick(signers)
  const bytes = tryEncode(() => encodeCard(card, (c) => (signer === null ? old : sign(c, signer))))
  return bytes ?? mutateBytes(random.pick(cards), random)
}

const joinTexts = [
  formatJoin(network.id),
  formatJoin(network.id, { version: 2, id: idOf(3) }),
  formatJoin(network.id, { version: 9_007_199_254_740_991, id: network.id })
]

function sanityOfJoins(): void {
  for (const text of joinTexts) {
    assertSanity(
      formatJoin(parseJoin(text).network, parseJoin(text).checkpoint) === text,
      'a good join'
    )
  }
}

async function runJoin(random: FuzzRandom, offered: FuzzInput): Promise<Outcome> {
  const text = random.pick(joinTexts)
  const mutated = random.chance(1, 4)
    ? splice(fromText(text), fromText(random.pick(joinTexts)), random)
    : mutateBytes(fromText(text), random)
  offered.what = 'a join string'
  offered.bytes = mutated
  const input = toText(mutated)
  return await attempt(
    () => parseJoin(input),
    ({ network: net, checkpoint }) => {
      if (formatJoin(net, checkpoint) !== input.replaceAll(/\s/g, ''))
        return 'it was read as another text'
      const version = checkpoint?.version ?? 1
      const isSound = Number.isSafeInteger(version) && version > 0 && !equal(net, alloc(0))
      return isSound ? null : 'a checkpoint without a number'
    }
  )
}

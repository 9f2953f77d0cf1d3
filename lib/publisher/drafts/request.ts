/**
 * Defines a draft: a statement, such as a release or an abort, that still needs signatures. A request file
 * carries it to another signer, and an answer file carries that signer's signature back.
 */
import { basename, dirname, join } from 'node:path'
import { unreachable } from '../../core/base/assert.ts'
import { equal, type Bytes } from '../../core/base/bytes.ts'
import { attempt, isOtaError, OtaError } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import { decodeEntry } from '../../core/records/authority/signature-entries.ts'
import {
  decodeBody,
  encodeBody,
  type KnownBody
} from '../../core/records/authority/statement-body.ts'
import {
  encodeCanonical,
  type Body,
  type Entry,
  type Statement
} from '../../core/records/authority/statement.ts'
import { decodeAnswer, decodeRequest, encodeRequest } from '../../core/records/signer-exchange.ts'
import { statementId, zeroNetworkId } from '../../core/trust/ids.ts'
import { verify } from '../../core/trust/keys.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import type { PublisherContext } from '../context.ts'
import { readFileOfKind } from '../keys/card.ts'
import type { ReleaseAnswer } from './orphaned-releases.ts'

export interface Draft {
  readonly statement: Statement
  readonly body: KnownBody
  readonly id: Bytes
  /** Network id; for the first trust, its own id. */
  readonly network: Bytes
}

/** `network` is null for the first trust. Encoding errors propagate. */
export function createDraft(network: Bytes | null, body: KnownBody): Draft {
  const { type, bytes } = encodeBody(body)
  const networkField = network ?? zeroNetworkId
  const canonical = encodeCanonical(networkField, type, bytes)
  const statement = { network: networkField, type, body: bytes, canonical, entries: [] }
  const id = statementId(canonical)
  return { statement, body, id, network: network ?? id }
}

/** Throws `UNSUPPORTED` for a statement type this version cannot sign. */
export function draftFromStatement(statement: Statement): Draft {
  const body: Body = decodeBody(statement)
  const id = statementId(statement.canonical)
  if (body.tag === 'unknown') {
    throw new OtaError(
      'UNSUPPORTED',
      `statement ${toShortZ32(id)} has the unknown type ${body.type}`
    )
  }
  const isFirst = body.tag === 'trust' && body.trust.version === 1
  return { statement, body, id, network: isFirst ? id : statement.network }
}

export function withEntries(draft: Draft, entries: readonly Entry[]): Draft {
  return { ...draft, statement: { ...draft.statement, entries } }
}

/** Encodes a request file: the exact bytes to sign and the signatures collected so far. */
export function encodeDraftRequest({ statement }: Draft): Bytes {
  return encodeRequest(statement)
}

/** Reads a request file. Throws `WRONG_TYPE` for other files. */
export async function readRequest(disk: Disk, path: string): Promise<Draft> {
  return draftFromStatement(decodeRequest(await readFileOfKind(disk, 'request', path)))
}

export interface Answers {
  /** Signatures on the draft. */
  readonly own: readonly Entry[]
  /** Verified signatures on known releases, submitted with a trust. */
  readonly releases: readonly ReleaseAnswer[]
}

/**
 * Reads answer files. A trust also accepts answers to known releases, so new signers can sign live
 * ones. Throws `BAD_SIGNATURE` for an answer to any other statement or an invalid release
 * signature.
 */
export async function readAnswers(
  publisher: Pick<PublisherContext, 'disk'>,
  paths: readonly string[],
  draft: Draft,
  knownReleases: readonly KnownRelease[]
): Promise<Answers> {
  const own: Entry[] = []
  const releases: ReleaseAnswer[] = []
  for (const path of paths) {
    const { statement, entry } = decodeAnswer(await readFileOfKind(publisher.disk, 'answer', path))
    if (equal(statement, draft.id)) {
      own.push(entry)
      continue
    }
    const release = knownReleases.find(({ id }) => equal(id, statement))
    const isTrust = draft.body.tag === 'trust'
    if (!isTrust || release === undefined) {
      const text = `${path} signs ${toShortZ32(statement)}, not ${toShortZ32(draft.id)}`
      throw new OtaError('BAD_SIGNATURE', text, {
        hint: isTrust
          ? 'answers must sign this trust or a known release: see ota-publish log'
          : 'ask the signer to sign the request being committed'
      })
    }
    if (!isValidEntry(release.statement, entry)) {
      const text = `${path} is not a valid signature of release ${toShortZ32(release.id)}`
      throw new OtaError('BAD_SIGNATURE', text)
    }
    releases.push({ release, entry })
  }
  return { own, releases }
}

export function isValidEntry({ canonical }: Statement, entry: Entry): boolean {
  const signature = decodeEntry(entry)
  return signature !== null && verify(canonical, signature.signature, signature.key)
}

/** Returns a display name such as `trust 1` or `release cque4cxk`. */
export function draftName(draft: Draft): string {
  const short = toShortZ32(draft.id)
  switch (draft.body.tag) {
    case 'trust':
      return `trust ${draft.body.trust.version}`
    case 'release':
      return `release ${short}`
    case 'control':
      return `${draft.body.control.action} ${short}`
    case 'era':
    case 'revoke':
      return `${draft.body.tag} ${short}`
    case 'variables':
      return `change ${short}`
    default:
      return unreachable(draft.body)
  }
}

/** Reads the files that `sign` names after the request file, such as `stable-2.ben.sig`. */
export async function answersBeside(
  publisher: PublisherContext,
  request: string,
  draft: Draft,
  warn: (text: string) => void
): Promise<readonly Entry[]> {
  const entries: Entry[] = []
  for (const name of await publisher.disk.list(dirname(request))) {
    if (!name.startsWith(`${basename(request, '.req')}.`) || !name.endsWith('.sig')) continue
    const path = join(dirname(request), name)
    const read = await attempt(() => readAnswers(publisher, [path], draft, []))
    if (isOtaError(read)) warn(`ignored: ${read.message}`)
    else entries.push(...read.own)
  }
  return entries
}

/** Reads signed records from files, folders, bundles and mirrors, and detects their types. */
import { basename } from 'node:path'
import { equal, fromHex, fromText, type Bytes } from '../../../core/base/bytes.ts'
import type { Code } from '../../../core/base/error-codes.ts'
import { isOtaError, OtaError, attempt, orNull } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { decodeText } from '../../../core/base/user-text.ts'
import { MIB } from '../../../core/base/units.ts'
import type { CoreRef } from '../../../core/records/authority/release.ts'
import { bundleTag } from '../../../core/records/bundle.ts'
import { mirrorTag } from '../../../core/records/mirror.ts'
import { decodeAnswer, type Answer } from '../../../core/records/signer-exchange.ts'
import { tryDecodeZ32, fromZ32, toZ32 } from '../../../core/trust/z32.ts'

/** Twice the 8 MiB of statements that a node stores at most. */
const maxFileBytes = 16 * MIB
/** Limits the files in a folder and the lines in a dump. */
const maxRecords = 20_000

/** An unverified record, classified by its first bytes. */
export type InputRecord =
  | {
      readonly tag: 'statement' | 'evidence' | 'membership' | 'invite' | 'card'
      readonly source: string
      readonly bytes: Bytes
    }
  | { readonly tag: 'answer'; readonly source: string; readonly answer: Answer }
  | {
      readonly tag: 'unreadable'
      readonly source: string
      readonly code: Code
      readonly message: string
      readonly hint: string
    }

/** The records, and the complete cores found with them. */
export interface InputRecords {
  readonly records: readonly InputRecord[]
  readonly cores: readonly CoreRef[]
}

/** Reads a file or a folder. Throws `USAGE` if it has no records and `OVER_LIMIT` if too many. */
export async function readRecords(disk: Disk, path: string): Promise<InputRecords> {
  const stat = await disk.stat(path)
  if (stat === null) throw new OtaError('USAGE', `there is no file or folder ${path}`)
  const isFolder = stat.type === 'folder' && !(await isMirror(disk, path))
  const files = isFolder ? await listRecordFiles(disk, path) : [path]
  const records: InputRecord[] = []
  const cores: CoreRef[] = []
  for (const file of files) {
    const source = file === path ? file : file.slice(path.length + 1)
    const read = await readPath(disk, file, source)
    records.push(...read.records)
    cores.push(...read.cores)
    if (records.length > maxRecords) {
      throw new OtaError('OVER_LIMIT', `${path} holds more than ${maxRecords} statements`)
    }
  }
  if (records.length === 0) {
    throw new OtaError('USAGE', `there is nothing to verify in ${path}`, {
      hint: 'specify a statement, a request, a folder of them, or a version folder with ota.json'
    })
  }
  return { records, cores }
}

/** In a home, only `trusted` and `pending` contain statements. */
async function listRecordFiles(disk: Disk, folder: string): Promise<readonly string[]> {
  const files: string[] = []
  for (const location of ['trusted', 'pending']) {
    if ((await disk.stat(`${folder}/${location}`))?.type !== 'folder') continue
    files.push(...(await plainFiles(disk, `${folder}/${location}`)))
  }
  return files.length > 0 ? files : await plainFiles(disk, folder)
}

async function plainFiles(disk: Disk, folder: string): Promise<readonly string[]> {
  const files: string[] = []
  for (const name of await disk.list(folder)) {
    const path = `${folder}/${name}`
    if (name.startsWith('.') || name.endsWith('.tmp')) continue
    if ((await disk.stat(path))?.type === 'file') files.push(path)
  }
  return files
}

async function readFile(disk: Disk, path: string, source: string): Promise<readonly InputRecord[]> {
  const size = (await disk.stat(path))?.size ?? 0
  if (size > maxFileBytes) {
    const message = `is larger than ${maxFileBytes} bytes`
    return [{ tag: 'unreadable', source, code: 'OVER_LIMIT', message, hint: formatHint }]
  }
  const bytes = (await disk.read(path, maxFileBytes)) ?? new Uint8Array()
  const record = classify(bytes, source)
  if (record !== null) return [record]
  return parseTextRecords(bytes, source)
}

async function readPath(disk: Disk, path: string, source: string): Promise<InputRecords> {
  const isArchive = (await isMirror(disk, path)) || (await hasPrefix(disk, path, bundleTag))
  if (isArchive) return await readArchive(disk, path, source)
  return { records: await readFile(disk, path, source), cores: [] }
}

async function isMirror(disk: Disk, path: string): Promise<boolean> {
  return await hasPrefix(disk, `${path}/index`, mirrorTag)
}

async function hasPrefix(disk: Disk, path: string, tag: Bytes): Promise<boolean> {
  const stat = await disk.stat(path)
  if (stat?.type !== 'file' || stat.size < tag.byteLength) return false
  return equal(await disk.readAt(path, 0, tag.byteLength), tag)
}

/** Reads a bundle or mirror, including its cores. Any damage invalidates all its records. */
async function readArchive(disk: Disk, path: string, source: string): Promise<InputRecords> {
  const { readBundle } = await import('../../feed/bundle/read.ts')
  const { readMirror } = await import('../../feed/mirror/read.ts')
  try {
    const isFolder = (await disk.stat(path))?.type === 'folder'
    const archive = await (isFolder ? readMirror : readBundle)(disk, path, { network: null })
    const records = archive.records.map(({ tag, bytes }, index) => ({
      tag,
      source: `${source}:${index + 1}`,
      bytes
    }))
    return { records, cores: archive.cores.map(({ core }) => core) }
  } catch (error) {
    if (!isOtaError(error)) throw error
    const { code, message } = error
    const hint = error.hint ?? 'export it again'
    return { records: [{ tag: 'unreadable', source, code, message, hint }], cores: [] }
  }
}

/** Parses text: either one encoded record, or a feed dump with one block per line. */
function parseTextRecords(bytes: Bytes, source: string): readonly InputRecord[] {
  const text = decodeText(bytes)
  const lines = /^[\n -~]*$/.test(text) ? text.split('\n').map((line) => line.trim()) : []
  const [first, ...rest] = lines.filter((line) => line !== '')
  if (first === undefined) return [unknownFormat(source)]
  const unwrapped = isLineWrapped(first, rest) ? decodeLine([first, ...rest].join('')) : null
  const single = unwrapped && classify(unwrapped, source)
  if (single !== null) return [single]
  return lines.slice(0, maxRecords + 1).flatMap((line, index) => {
    if (line === '') return []
    const location = rest.length === 0 ? source : `${source}:${index + 1}`
    const block = decodeLine(line)
    return [(block && classify(block, location)) ?? unknownFormat(location)]
  })
}

/** Detects a record wrapped by a mail client: equal-length lines that start no new record. */
function isLineWrapped(first: string, rest: readonly string[]): boolean {
  const isEven = rest.every(({ length }, index) =>
    index === rest.length - 1 ? length <= first.length : length === first.length
  )
  return rest.length > 0 && isEven && !rest.some(isRecord)
}

function isRecord(line: string): boolean {
  const bytes = decodeLine(line)
  return bytes !== null && classify(bytes, '') !== null
}

/** Decodes z-base-32, or hex as some tools print it. No valid record is ambiguous. */
function decodeLine(line: string): Bytes | null {
  return /^(?:[0-9a-f]{2})+$/.test(line) ? fromHex(line) : tryDecodeZ32(line)
}

const prefixes = {
  statement: fromText('upswell/statement/1'),
  request: fromText('upswell/request/1'),
  answer: fromText('upswell/answer/1'),
  card: fromText('upswell/card/1'),
  invite: fromText('upswell/invite/1'),
  certificate: fromText('upswell/certificate/1'),
  key: fromText('upswell/key/1')
}

/** Classifies a record by its prefix. Returns null for an unknown format. */
function classify(bytes: Bytes, source: string): InputRecord | null {
  const startsWith = (prefix: Bytes): boolean => equal(bytes.subarray(0, prefix.byteLength), prefix)
  if (startsWith(prefixes.statement)) return { tag: 'statement', source, bytes }
  if (startsWith(prefixes.request)) {
    return { tag: 'statement', source, bytes: bytes.subarray(prefixes.request.byteLength) }
  }
  if (startsWith(prefixes.answer)) return parseAnswer(bytes, source)
  if (startsWith(prefixes.card)) return { tag: 'card', source, bytes }
  if (startsWith(prefixes.invite)) {
    const tag = containsBytes(bytes, prefixes.certificate) ? 'membership' : 'invite'
    return { tag, source, bytes }
  }
  if (startsWith(prefixes.key)) {
    const hint = 'verify the .card file instead, and keep the key file private'
    return { tag: 'unreadable', source, code: 'WRONG_TYPE', message: 'is a secret key file', hint }
  }
  // Evidence has no text prefix: it starts with a wire version and a type.
  const isEvidence = (bytes[0] === 0x01 || bytes[0] === 0x81) && bytes.byteLength > 100
  return isEvidence ? { tag: 'evidence', source, bytes } : null
}

function parseAnswer(bytes: Bytes, source: string): InputRecord {
  const answer = attempt(() => decodeAnswer(bytes))
  if (!isOtaError(answer)) return { tag: 'answer', source, answer }
  const { code, message } = answer
  return { tag: 'unreadable', source, code, message, hint: 'ask its signer to send it again' }
}

function containsBytes(bytes: Bytes, part: Bytes): boolean {
  for (let index = 1; index + part.byteLength <= bytes.byteLength; index++) {
    if (equal(bytes.subarray(index, index + part.byteLength), part)) return true
  }
  return false
}

const formatHint =
  'expected a statement, a request, an answer, a card, an invite, or a dump of feed blocks'

function unknownFormat(source: string): InputRecord {
  const message = 'is not an Upswell record'
  return { tag: 'unreadable', source, code: 'NOT_CANONICAL', message, hint: formatHint }
}

/** Returns the id in a file name, as used in `trusted`, or null if the name is not an id. */
export function idInName(source: string): Bytes | null {
  const name = basename(source)
  if (name.length !== 52) return null
  const id = orNull(() => fromZ32(name), 'USAGE')
  return id !== null && toZ32(id) === name ? id : null
}

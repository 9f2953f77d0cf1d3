/** Reads the JSON documents of an image: indexes, manifests and the configuration. */
import { posix } from 'node:path'
import * as v from 'valibot'
import { concat, type Bytes, toText } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import { MIB } from '../../core/base/units.ts'
import type { ImageConfig } from '../../core/records/image/types.ts'
import { isReservedMount } from '../../core/records/ota-json/image-section.ts'
import { badImage } from './errors.ts'
import type { ImageFiles } from './image-files.ts'
import { digestOf, readRange, type FileRange } from './streams.ts'

const documentBytesMax = 16 * MIB

/** A file of the image. The legacy form of `docker save` records no digest for its layers. */
export interface Blob {
  readonly name: string
  readonly digest: string | null
}

const digest = v.pipe(v.string(), v.regex(/^(?:sha256:[0-9a-f]{64}|sha512:[0-9a-f]{128})$/))
/** Docker writes null for whatever is not set. */
const text = v.nullish(v.pipe(v.string(), v.regex(/^[^\0]*$/)), '')
const texts = v.nullish(v.array(text), [])
const count = v.nullish(v.number(), 0)
const keys = v.pipe(v.nullish(v.record(v.string(), v.unknown()), {}), v.transform(Object.keys))
const platform = { os: text, architecture: text, variant: text }

const descriptor = v.object({
  mediaType: text,
  digest,
  platform: v.nullish(v.object(platform), null),
  annotations: v.nullish(v.record(v.string(), v.string()), {})
})
export type Descriptor = v.InferOutput<typeof descriptor>

/** An index has `manifests`, and a manifest the other two. */
export const manifestSchema = v.object({
  mediaType: text,
  manifests: v.nullish(v.array(descriptor), []),
  config: v.nullish(descriptor, null),
  layers: v.nullish(v.array(descriptor), [])
})

export const dockerManifestSchema = v.array(
  v.object({ Config: v.string(), RepoTags: texts, Layers: texts })
)

export const configSchema = v.object({
  ...platform,
  rootfs: v.object({ diff_ids: v.nullish(v.array(digest), []) }),
  config: v.nullish(
    v.object({
      Entrypoint: texts,
      Cmd: texts,
      Env: texts,
      WorkingDir: text,
      User: text,
      StopSignal: text,
      Volumes: keys,
      ExposedPorts: keys,
      Healthcheck: v.nullish(
        v.object({
          Test: texts,
          Interval: count,
          Timeout: count,
          StartPeriod: count,
          Retries: count
        }),
        {}
      )
    }),
    {}
  )
})
export type ConfigDocument = v.InferOutput<typeof configSchema>

export function blobOf({ digest: value }: Pick<Descriptor, 'digest'>): Blob {
  return { name: `blobs/${value.replace(':', '/')}`, digest: value }
}

/** Finds a blob and checks its digest, which it returns. Throws `BAD_TREE` or `HASH_MISMATCH`. */
export async function openBlob(
  files: ImageFiles,
  blob: Blob
): Promise<FileRange & { digest: string }> {
  const range = await files(blob.name)
  if (range === null) throw badImage(`${escapeText(blob.name)} is missing`)
  const found = await digestOf(readRange(range), blob.digest?.split(':')[0])
  checkDigest(escapeText(blob.name), found, blob.digest ?? found)
  return { ...range, digest: found }
}

export function checkDigest(subject: string, have: string, need: string): void {
  if (have === need) return
  throw new OtaError('HASH_MISMATCH', `${subject} does not match its digest`, {
    hint: 'the image is damaged: save or copy it again',
    facts: { have, need }
  })
}

export async function readSmall(range: FileRange, name: string): Promise<Bytes> {
  if (range.size > documentBytesMax) throw badImage(`${escapeText(name)} is too large`)
  const parts: Bytes[] = []
  for await (const part of readRange(range)) parts.push(part)
  return concat(parts)
}

export async function readDocument<T>(
  files: ImageFiles,
  blob: Blob,
  schema: v.GenericSchema<unknown, T>
): Promise<T> {
  const bytes = await readSmall(await openBlob(files, blob), blob.name)
  return parseDocument(toText(bytes), blob.name, schema)
}

export function parseDocument<T>(
  json: string,
  name: string,
  schema: v.GenericSchema<unknown, T>
): T {
  const result = v.safeParse(v.pipe(v.string(), v.parseJson(), schema), json)
  if (result.success) return result.output
  const path = v.getDotPath(result.issues[0])
  const problem = path === null ? 'is not the expected JSON' : `has no valid "${path}"`
  throw badImage(escapeText(`${name} ${problem}`))
}

/** Keeps only what every form of an image has in common, so that all give one digest. */
export function toImageConfig({ config }: ConfigDocument): ImageConfig {
  const volumes = config.Volumes.map((path) => posix.resolve('/', path))
  return {
    // `ENTRYPOINT [""]` removes an inherited one.
    entrypoint: config.Entrypoint[0] === '' ? [] : config.Entrypoint,
    cmd: config.Cmd,
    env: config.Env.filter((line) => line.indexOf('=') > 0),
    workdir: config.WorkingDir && posix.resolve('/', config.WorkingDir),
    user: config.User,
    stopSignal: signalName(config.StopSignal),
    volumes: [...new Set(volumes)].filter((path) => !isReservedMount(path)).toSorted()
  }
}

/** Linux's numbers, whatever system this is. */
const signalNumbers = new Map([
  [1, 'HUP'],
  [2, 'INT'],
  [3, 'QUIT'],
  [9, 'KILL'],
  [10, 'USR1'],
  [12, 'USR2'],
  [15, 'TERM'],
  [28, 'WINCH']
])

function signalName(value: string): string {
  const name = signalNumbers.get(Number(value)) ?? value.toUpperCase().replace(/^SIG/, '')
  return /^[A-Z0-9+-]+$/.test(name) ? `SIG${name}` : ''
}

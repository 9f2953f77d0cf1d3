/** Copies an image from a registry with skopeo, or from a container engine. */
import { execFile } from 'node:child_process'
import { link } from 'node:fs/promises'
import { promisify } from 'node:util'
import { fromText, toHex } from '../../core/base/bytes.ts'
import { errorCode, errorMessage, OtaError } from '../../core/base/errors.ts'
import { MIB } from '../../core/base/units.ts'
import { showHidden } from '../../core/base/user-text.ts'
import { isSystemError } from '../../host/system/system-errors.ts'
import { hash } from '../../core/trust/hash.ts'
import type { PublisherContext, Operation } from '../context.ts'
import { blobOf, manifestSchema, parseDocument, readDocument } from './documents.ts'
import { archiveFiles, fileAt, folderFiles, type ImageFiles } from './image-files.ts'
import { layersFolder } from './layers.ts'
import { choosePlatforms, isAttachment } from './platforms.ts'
import { badImage } from './errors.ts'

export interface Pulled {
  readonly files: ImageFiles
  readonly skipped: readonly string[]
}

interface Request {
  /** With skopeo's prefix, such as `docker://`. */
  readonly reference: string
  readonly platform: string | null
  /** An empty folder. */
  readonly work: string
  /** Receives the folder from which layers of an earlier pull are taken. */
  readonly cached: Set<string>
}

/** Like Docker, it accepts plain HTTP only from this machine. */
const loopback = /^docker:\/\/(?:localhost|127(?:\.\d+){3}|\[::1\])[:/]/

/** Throws `UNSUPPORTED` without skopeo, and `INCOMPLETE` if the copy fails. */
export async function pullImage(
  operation: Operation,
  publisher: PublisherContext,
  request: Request
): Promise<Pulled> {
  const { reference, work } = request
  operation.out.progress('pulling', reference)
  if (reference.startsWith('docker://'))
    return await pullFromRegistry(operation, publisher, request)
  const name = /^docker-daemon:(.*)/.exec(reference)?.[1]?.replace(/(?<=^|\/)[^/:@]+$/, '$&:latest')
  const saved = `${work}/saved.tar`
  // Older versions of skopeo cannot talk to a current Docker engine.
  const isSaved =
    name !== undefined &&
    (await run(operation, 'docker', ['save', '-o', saved, '--', name])) !== null
  const source = name === undefined ? reference : `docker-daemon:${name}`
  if (!isSaved)
    await skopeo(operation, ['copy', '--quiet', source, 'docker-archive:saved.tar'], work)
  const range = await fileAt(saved)
  const files = range && (await archiveFiles(range, `${work}/expanded.tar`, operation.signal))
  if (files === null) throw badImage('the saved file is not an image')
  return { files, skipped: [] }
}

/** Downloads only the platforms of nodes, and only the layers that the last pull lacked. */
async function pullFromRegistry(
  operation: Operation,
  publisher: PublisherContext,
  { reference, platform, work, cached }: Request
): Promise<Pulled> {
  const { disk } = publisher
  const repository = reference.replace(/@.*/, '').replace(/:[^:/]*$/, '')
  // skopeo refuses a tag together with a digest.
  const source = reference.includes('@')
    ? repository + reference.slice(reference.indexOf('@'))
    : reference
  const isLocal = loopback.test(reference)
  const inspect = ['inspect', '--raw', ...(isLocal ? ['--tls-verify=false'] : []), source]
  const top = await skopeo(operation, inspect, work)
  const manifest = parseDocument(top, 'its manifest', manifestSchema)
  const listed = manifest.manifests.flatMap((item) =>
    item.platform === null || isAttachment(item) ? [] : [{ ...item, target: item.platform }]
  )
  const choice = listed.length === 0 ? null : choosePlatforms(listed, platform)
  const sources =
    choice === null
      ? [{ ...manifest, from: source }]
      : [...choice.chosen.values()].map((item) => ({
          ...item,
          from: `${repository}@${item.digest}`
        }))
  const cache = `${layersFolder(publisher)}/registry-${toHex(hash([fromText(repository)])).slice(0, 32)}`
  if ((await disk.stat(cache)) !== null) cached.add(cache)
  await linkBlobs(publisher, cache, `${work}/layout`)
  const manifests = []
  const layout = folderFiles(`${work}/layout`)
  for (const { from, mediaType } of sources) {
    await disk.remove(`${work}/layout/index.json`)
    const flags = ['--quiet', '--remove-signatures', '--retry-times=3']
    // A conversion would drop the health check. `--preserve-digests` needs skopeo 1.6.
    const format = mediaType.startsWith('application/vnd.docker.') ? 'v2s2' : 'oci'
    flags.push(`--format=${format}`, '--dest-oci-accept-uncompressed-layers')
    if (isLocal) flags.push('--src-tls-verify=false')
    await skopeo(operation, ['copy', ...flags, from, 'oci:layout'], work)
    const index = await readDocument(layout, { name: 'index.json', digest: null }, manifestSchema)
    manifests.push(...index.manifests)
  }
  await disk.writeDurable(`${work}/layout/index.json`, fromText(JSON.stringify({ manifests })))
  const used = new Set<string>()
  for (const item of manifests) {
    for (const layer of (await readDocument(layout, blobOf(item), manifestSchema)).layers)
      used.add(blobOf(layer).name)
  }
  await disk.remove(cache)
  await linkBlobs(publisher, `${work}/layout`, cache, used)
  return { files: layout, skipped: choice?.skipped ?? [] }
}

/** Each command pulls into a layout of its own, so a cache that changes meanwhile only costs time. */
async function linkBlobs(
  { disk }: PublisherContext,
  from: string,
  to: string,
  only?: ReadonlySet<string>
): Promise<void> {
  await disk.makeFolder(`${to}/blobs/sha256`)
  for (const hex of await disk.list(`${from}/blobs/sha256`)) {
    const name = `blobs/sha256/${hex}`
    if (only?.has(name) === false) continue
    try {
      await link(`${from}/${name}`, `${to}/${name}`)
    } catch (error) {
      if (!isSystemError(error)) throw error
    }
  }
}

async function skopeo(operation: Operation, args: readonly string[], cwd: string): Promise<string> {
  const output = await run(operation, 'skopeo', args, cwd)
  if (output !== null) return output
  throw new OtaError('UNSUPPORTED', 'skopeo is needed to fetch an image, but is not installed', {
    hint: 'install it, or run "docker save -o app.tar IMAGE" and name app.tar'
  })
}

/** Returns the output, or null if the program is not installed. It gets the user's credentials. */
async function run(
  { signal }: Operation,
  program: string,
  args: readonly string[],
  cwd?: string
): Promise<string | null> {
  try {
    const options = { cwd, signal, maxBuffer: 16 * MIB, windowsHide: true }
    return (await promisify(execFile)(program, args, options)).stdout
  } catch (cause) {
    signal.throwIfAborted()
    if (errorCode(cause) === 'ENOENT') return null
    // oxlint-disable-next-line messages/no-matching -- It ends with the output of the program.
    const last = errorMessage(cause).trim().split('\n').at(-1) ?? ''
    const reason = (/ msg="(.*)"\s*$/.exec(last)?.[1] ?? last).replaceAll('\\"', '"')
    throw new OtaError('INCOMPLETE', `${program} cannot fetch the image: ${showHidden(reason)}`, {
      hint: 'check its name; for a private registry, run "docker login" or "skopeo login"',
      cause
    })
  }
}

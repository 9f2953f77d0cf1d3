/** Writes images byte by byte, including those that no builder would make. Needs no root. */
import { createHash } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { gzipSync } from 'node:zlib'

/** Names have one character per byte. One that ends in a slash is a folder. */
export interface Member {
  readonly name: string
  readonly text?: string | Buffer
  readonly symlink?: string
  readonly hardlink?: string
  /** A tar type flag. */
  readonly flag?: string
  readonly mode?: number
  readonly uid?: number
  readonly mtime?: number
  readonly pax?: Readonly<Record<string, string>>
}

export function tarOf(members: readonly Member[]): Buffer {
  return Buffer.concat([...members.flatMap(withPax), Buffer.alloc(1_024)])
}

function withPax(member: Member): readonly Buffer[] {
  const linkpath = member.symlink ?? member.hardlink ?? ''
  const records = Object.entries({ path: member.name, linkpath, ...member.pax }).map(
    ([key, value]) => {
      const rest = ` ${key}=${value}\n`
      return `${rest.length + String(rest.length + String(rest.length).length).length}${rest}`
    }
  )
  return [
    ...entryOf({ name: 'pax', flag: 'x', text: Buffer.from(records.join(''), 'latin1') }),
    ...entryOf(member)
  ]
}

function entryOf({
  name,
  text = '',
  symlink,
  hardlink,
  flag,
  mode,
  uid = 0,
  mtime = 1_000
}: Member): readonly Buffer[] {
  const content = Buffer.from(text)
  const isFolder = name.endsWith('/')
  const header = Buffer.alloc(512)
  const numbers = [
    [100, 7, mode ?? (isFolder ? 0o755 : 0o644)],
    [108, 7, uid],
    [116, 7, uid],
    [124, 11, content.length],
    [136, 11, mtime]
  ] as const
  header.write(name.slice(0, 99), 'latin1')
  for (const [offset, digits, value] of numbers)
    header.write(value.toString(8).padStart(digits, '0'), offset)
  header.write(`        ${flag ?? (symlink ? '2' : hardlink ? '1' : isFolder ? '5' : '0')}`, 148)
  header.write('ustar\u000000', 257)
  header.write(
    `${header
      .reduce((sum, byte) => sum + byte, 0)
      .toString(8)
      .padStart(6, '0')}\0`,
    148
  )
  return [header, content, Buffer.alloc(-content.length & 511)]
}

export interface SyntheticImage {
  /** Uncompressed. */
  readonly layers: readonly Buffer[]
  readonly config?: object
  readonly architecture?: string
}

/** Files by path. */
export type FileMap = Map<string, Buffer>

function sha256(bytes: Buffer): string {
  return createHash('sha256').update(bytes).digest('hex')
}

const jsonOf = (value: unknown): Buffer => Buffer.from(JSON.stringify(value))

function configOf({
  layers,
  config = { Cmd: ['/app'] },
  architecture = 'amd64'
}: SyntheticImage): Buffer {
  const rootfs = { type: 'layers', diff_ids: layers.map((layer) => `sha256:${sha256(layer)}`) }
  return jsonOf({ architecture, os: 'linux', config, rootfs })
}

export interface Descriptor {
  readonly mediaType: string
  readonly digest: string
  readonly size: number
}

const ociTypes = {
  index: 'application/vnd.oci.image.index.v1+json',
  manifest: 'application/vnd.oci.image.manifest.v1+json',
  config: 'application/vnd.oci.image.config.v1+json',
  layer: 'application/vnd.oci.image.layer.v1.tar+gzip'
}
const dockerTypes = {
  index: 'application/vnd.docker.distribution.manifest.list.v2+json',
  manifest: 'application/vnd.docker.distribution.manifest.v2+json',
  config: 'application/vnd.docker.container.image.v1+json',
  layer: 'application/vnd.docker.image.rootfs.diff.tar.gzip'
}

export class Layout {
  readonly files: FileMap = new Map([['oci-layout', jsonOf({ imageLayoutVersion: '1.0.0' })]])
  readonly #tagged: object[] = []
  readonly #types: typeof ociTypes

  constructor(types: 'oci' | 'docker' = 'oci') {
    this.#types = types === 'oci' ? ociTypes : dockerTypes
  }

  image(
    image: SyntheticImage,
    compress: (tar: Buffer) => Buffer = gzipSync
  ): Descriptor & { readonly platform: object } {
    const config = this.#add(this.#types.config, configOf(image))
    const layers = image.layers.map((layer) => this.#add(this.#types.layer, compress(layer)))
    const platform = { os: 'linux', architecture: image.architecture ?? 'amd64' }
    return { ...this.#document(this.#types.manifest, { config, layers }), platform }
  }

  index(manifests: readonly object[]): Descriptor {
    return this.#document(this.#types.index, { manifests })
  }

  tag(name: string, descriptor: Descriptor): this {
    this.#tagged.push({ ...descriptor, annotations: { 'org.opencontainers.image.ref.name': name } })
    this.files.set('index.json', jsonOf({ schemaVersion: 2, manifests: this.#tagged }))
    return this
  }

  #document(mediaType: string, fields: object): Descriptor {
    return this.#add(mediaType, jsonOf({ schemaVersion: 2, mediaType, ...fields }))
  }

  #add(mediaType: string, bytes: Buffer): Descriptor {
    this.files.set(`blobs/sha256/${sha256(bytes)}`, bytes)
    return { mediaType, digest: `sha256:${sha256(bytes)}`, size: bytes.length }
  }
}

export function layoutOf(image: SyntheticImage, compress?: (tar: Buffer) => Buffer): FileMap {
  const layout = new Layout()
  return layout.tag('latest', layout.image(image, compress)).files
}

/** As Docker wrote it before version 25. A repeated layer is a link. */
export function legacyArchive(image: SyntheticImage, tag: string): Buffer {
  const config = configOf(image)
  const names = image.layers.map((_, index) => `${sha256(Buffer.of(index))}/layer.tar`)
  const layers = image.layers.map((text, index): Member => {
    const first = image.layers.indexOf(text)
    return {
      name: names[index]!,
      ...(first === index ? { text } : { symlink: `../${names[first]}` })
    }
  })
  const manifest = [{ Config: `${sha256(config)}.json`, RepoTags: [tag], Layers: names }]
  return tarOf([
    ...layers,
    { name: `${sha256(config)}.json`, text: config },
    { name: 'manifest.json', text: jsonOf(manifest) }
  ])
}

export function archiveOf(files: FileMap, prefix = ''): Buffer {
  return tarOf([...files].map(([name, text]) => ({ name: prefix + name, text })))
}

export function writeFolder(folder: string, files: FileMap): string {
  for (const [name, bytes] of files) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), bytes)
  }
  return folder
}

/** The program that the default configuration starts. */
export const app: Member = { name: 'app', text: '#!/bin/sh\n', mode: 0o755 }
export const imageOtaJson = { ota: 1, name: 'web', image: {}, state: { class: 'none' } }

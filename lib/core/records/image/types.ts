/** What a release of a container image holds besides the content of its files. */
import type { Bytes } from '../../base/bytes.ts'

/** The parts of an OCI image configuration that say how to run it. Unset values are empty. */
export interface ImageConfig {
  readonly entrypoint: readonly string[]
  readonly cmd: readonly string[]
  /** `NAME=VALUE` */
  readonly env: readonly string[]
  readonly workdir: string
  /** A name or number, optionally followed by `:GROUP`. */
  readonly user: string
  /** Such as `SIGQUIT`. */
  readonly stopSignal: string
  readonly volumes: readonly string[]
}

export interface Inode {
  readonly uid: number
  readonly gid: number
  /** In seconds. */
  readonly mtime: number
}

/** `path` is relative to the root, whose own path is empty. Names need not be text. */
export type ImageEntry = { readonly path: Bytes } & (
  | (Inode & { readonly tag: 'folder'; readonly mode: number })
  | (Inode & {
      readonly tag: 'file'
      readonly mode: number
      /** The file's name at the top of `rootfs`, if a release tree cannot hold its path. */
      readonly storedAs: string | null
    })
  | (Inode & { readonly tag: 'symlink'; readonly target: Bytes })
  /** `target` is the path of an earlier file. */
  | { readonly tag: 'hardlink'; readonly target: Bytes }
)

export interface ImageMetadata {
  readonly config: ImageConfig
  /** Sorted by path. The root comes first, and every other entry's parent is a folder entry. */
  readonly entries: readonly ImageEntry[]
}

/** Paths inside a container. */
export const containerPaths = {
  /** Read-only; holds the next four. */
  node: '/upswell',
  state: '/upswell/state',
  config: '/upswell/config',
  params: '/upswell/params.json',
  eras: '/upswell/eras',
  tree: '/',
  tmp: '/tmp'
} as const

/** The folder of a state generation that holds volumes. Only root can enter it. */
export const volumesFolder = 'image-volumes'

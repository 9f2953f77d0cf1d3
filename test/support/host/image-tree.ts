/** Writes the trees of small image releases, around the host's BusyBox. */
import { spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { dirname, join } from 'node:path'
import { missingForContainers } from '../../../lib/host/container/check.ts'
import { encodeImageMetadata } from '../../../lib/core/records/image/metadata.ts'
import type { ImageConfig, ImageEntry } from '../../../lib/core/records/image/types.ts'

/** A path is given as Latin-1, so that it can hold any byte. */
export type ImageFiles = Readonly<
  Record<
    string,
    { uid?: number; mode?: number } & (
      | { text: string | Uint8Array; storedAs?: string }
      | { symlink: string }
      | { hardlink: string }
      | { folder: true }
    )
  >
>

export const imageTime = 1_700_000_000

export const cannotRunContainers =
  (await missingForContainers()) !== null ||
  !fs.existsSync('/bin/busybox') ||
  spawnSync('unshare', ['--mount', 'true']).status !== 0

const noConfig: ImageConfig = {
  entrypoint: [],
  cmd: [],
  env: [],
  workdir: '',
  user: '',
  stopSignal: '',
  volumes: []
}

/** BusyBox with its commands, and the user `web` (1234), who is also in the group `extra`. */
export function busyboxFiles(): ImageFiles {
  const commands = output('/bin/busybox', '--list').trim().split('\n')
  const programs = ['/bin/busybox', ...(output('ldd', '/bin/busybox').match(/\/\S+/g) ?? [])]
  return {
    ...Object.fromEntries(commands.map((name) => [`bin/${name}`, { symlink: '/bin/busybox' }])),
    ...Object.fromEntries(
      programs.map((path) => [path.slice(1), { text: fs.readFileSync(path), mode: 0o755 }])
    ),
    'etc/passwd': { text: 'root:x:0:0::/root:/bin/sh\nweb:x:1234:1234::/home/web:/bin/sh\n' },
    'etc/group': { text: 'root:x:0:\nweb:x:1234:\nextra:x:77:web\n' }
  }
}

/** Writes `image.json` and `rootfs` as a node installs them: read-only, without owners or links. */
export function writeImageTree(
  tree: string,
  files: ImageFiles,
  config: Partial<ImageConfig> = {}
): void {
  const all = new Map<string, ImageFiles[string]>([['', { folder: true }]])
  for (const [path, file] of Object.entries(files)) {
    for (let folder = dirname(path); folder !== '.'; folder = dirname(folder)) {
      if (!all.has(folder)) all.set(folder, { folder: true })
    }
    all.set(path, file)
  }
  const sorted = [...all].toSorted(([a], [b]) => (a < b ? -1 : 1))
  const entries = sorted.map(([name, file]): ImageEntry => {
    const { uid = 0, mode } = file
    const inode = { path: bytes(name), uid, gid: uid, mtime: imageTime }
    if ('folder' in file) return { tag: 'folder', ...inode, mode: mode ?? 0o755 }
    if ('symlink' in file) return { tag: 'symlink', ...inode, target: bytes(file.symlink) }
    if ('hardlink' in file) return { tag: 'hardlink', ...inode, target: bytes(file.hardlink) }
    const stored = join(tree, 'rootfs', file.storedAs ?? name)
    fs.mkdirSync(dirname(stored), { recursive: true })
    fs.writeFileSync(stored, file.text, { mode: 0o444 })
    return { tag: 'file', ...inode, mode: mode ?? 0o644, storedAs: file.storedAs ?? null }
  })
  const metadata = encodeImageMetadata({ config: { ...noConfig, ...config }, entries })
  fs.writeFileSync(join(tree, 'image.json'), metadata)
}

function bytes(text: string): Uint8Array {
  return Buffer.from(text, 'latin1')
}

function output(program: string, arg: string): string {
  return spawnSync(program, [arg], { encoding: 'utf8' }).stdout
}

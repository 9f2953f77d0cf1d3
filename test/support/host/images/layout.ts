/** Builds OCI layouts with umoci. Each holds one image, tagged `latest`. Needs root. */
import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'

/** File contents by path in the image. Those that start with `#!` are executable. */
export type Files = Readonly<Record<string, string>>

/** Values of umoci's `--config.*` flags. */
export type ImageConfig = Readonly<Record<string, string | readonly string[]>>

export interface Layer {
  readonly digest: string
  /** Compressed with gzip. */
  readonly size: number
}

function umoci(...args: readonly string[]): void {
  execFileSync('umoci', args, { stdio: ['ignore', 'ignore', 'inherit'] })
}

export function createLayout(layout: string): void {
  umoci('init', '--layout', layout)
  umoci('new', '--image', `${layout}:latest`)
}

/** Adds a layer with whatever `fill` puts into an empty folder. */
export function addLayer(layout: string, fill: (root: string) => void): void {
  const work = fs.mkdtempSync(join(tmpdir(), 'upswell-layer-'))
  const [root, archive] = [join(work, 'root'), join(work, 'layer.tar')]
  const umask = process.umask(0o022)
  try {
    fs.mkdirSync(root)
    fill(root)
    execFileSync('tar', ['--numeric-owner', '--sort=name', '-cf', archive, '-C', root, '.'])
    umoci('raw', 'add-layer', '--image', `${layout}:latest`, archive)
  } finally {
    process.umask(umask)
    fs.rmSync(work, { recursive: true })
  }
}

export function configure(layout: string, config: ImageConfig): void {
  const flags = Object.entries(config).flatMap(([name, values]) =>
    [values].flat().map((value) => `--config.${name}=${value}`)
  )
  umoci('config', '--image', `${layout}:latest`, ...flags)
  umoci('gc', '--layout', layout)
}

export function writeFiles(root: string, files: Files): void {
  for (const [path, text] of Object.entries(files)) {
    fs.mkdirSync(dirname(join(root, path)), { recursive: true })
    fs.writeFileSync(join(root, path), text, { mode: text.startsWith('#!') ? 0o755 : 0o644 })
  }
}

export function writeLinks(root: string, targets: Readonly<Record<string, string>>): void {
  for (const [path, target] of Object.entries(targets)) {
    fs.mkdirSync(dirname(join(root, path)), { recursive: true })
    fs.symlinkSync(target, join(root, path))
  }
}

export function layersOf(layout: string): readonly Layer[] {
  const read = (...path: string[]): string => fs.readFileSync(join(layout, ...path), 'utf8')
  const { manifests } = JSON.parse(read('index.json')) as { manifests: [Layer] }
  return (JSON.parse(read('blobs', ...manifests[0].digest.split(':'))) as { layers: Layer[] })
    .layers
}

import { cpSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join, resolve } from 'node:path'
import { VERSION } from '../../lib/core/base/package-version.ts'
import { addLibraries, writeArchive } from './archive.ts'
import { installFolder, writeDeb } from './deb.ts'
import { architectureOf, unmetNeeds } from './elf.ts'
import { listFiles } from './files.ts'
import { versionOf } from './runtime.ts'
import { PackageError, reportStep } from './tools.ts'
import { assembleTree } from './tree.ts'

export const formats = ['deb', 'archive'] as const
export type Format = (typeof formats)[number]

export interface BuildOptions {
  /** The binary to bundle, which decides the architecture. */
  readonly node: string
  readonly formats: readonly Format[]
  readonly out: string
  /** The xz level. */
  readonly level: number
  /** Accepts a Node that needs more than the oldest supported system has. For tests. */
  readonly anyNode?: boolean
}

/** Builds the packages for one architecture and returns their paths. */
export function buildPackages(options: BuildOptions): readonly string[] {
  const { node, out, level } = options
  const arch = architectureOf(node)
  const umask = process.umask(0o022)
  const work = mkdtempSync(join(tmpdir(), 'upswell-package-'))
  try {
    const tree = join(work, 'upswell')
    reportStep(`collecting the runtime, the program and its dependencies for ${arch.name}`)
    assembleTree(tree, { node, arch, scratch: join(work, 'npm') })
    const nodeRemedy = 'pass --node with a build from nodejs.org'
    if (options.anyNode !== true) requirePortableRuntime(tree, nodeRemedy)
    for (const name of listFiles(tree).filter((file) => file.endsWith('.node'))) {
      requirePortable(join(tree, name), 'pin an older version, or raise the documented minimum')
    }
    mkdirSync(out, { recursive: true })
    const files: string[] = []
    if (options.formats.includes('deb')) {
      const file = resolve(out, `upswell_${VERSION}_${arch.debian}.deb`)
      reportStep(`compressing ${basename(file)}`)
      cpSync(tree, join(work, 'deb', installFolder), { recursive: true })
      writeDeb(join(work, 'deb'), { file, version: VERSION, arch, level, node: versionOf(node) })
      files.push(file)
    }
    if (options.formats.includes('archive')) {
      const file = resolve(out, `upswell-${VERSION}-linux-${arch.name}.tar.xz`)
      reportStep('fetching the C++ libraries')
      addLibraries(tree, arch)
      if (options.anyNode !== true) requirePortableRuntime(tree, 'carry another build of GCC')
      reportStep(`compressing ${basename(file)}`)
      writeArchive(tree, file, level)
      files.push(file)
    }
    return files
  } finally {
    process.umask(umask)
    rmSync(work, { recursive: true, force: true })
  }
}

function requirePortableRuntime(tree: string, remedy: string): void {
  const runtime = join(tree, 'runtime')
  const files = listFiles(runtime).filter((name) => /^bin\/|\.so(?:\.|$)/.test(name))
  const carried = files.map((name) => basename(name))
  for (const name of files) requirePortable(join(runtime, name), remedy, carried)
}

function requirePortable(file: string, remedy: string, carried: readonly string[] = []): void {
  const needs = unmetNeeds(file, carried)
  if (needs.length === 0) return
  throw new PackageError(`${file} needs ${needs.join(', ')}, which some systems lack; ${remedy}`)
}

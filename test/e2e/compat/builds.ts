import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { runProgram } from '../../../lib/cli/shared/program.ts'
import { nodeProgram } from '../../../lib/cli/node/program.ts'
import { publishProgram } from '../../../lib/cli/publish/program.ts'
import { bundledLibraries } from '../../../lib/host/sandbox/jail/node-mounts.ts'
import * as library from '../../../lib/index.ts'

/** The release that the fixtures were recorded from. */
const RELEASED = '253e776d72b82690ea0f7eaa400c98b7ef03e189'

export const repository = process.cwd()

/** The release does not mount a Node's shared libraries in its jail, so it cannot migrate with them. */
export const releaseLacksJail = (await bundledLibraries(process.execPath)).length > 0

type Streams = Parameters<typeof runProgram>[1]

/** One version of the package. Short commands run in this process, to save their start-up time. */
export interface Build {
  readonly root: string
  readonly library: typeof library
  readonly node: (streams: Streams) => Promise<number>
  readonly publish: (streams: Streams) => Promise<number>
}

export const current: Build = {
  root: repository,
  library,
  node: (streams) => runProgram(nodeProgram(), streams),
  publish: (streams) => runProgram(publishProgram(), streams)
}

/** Compiles the release from git history on first use. It runs on today's dependencies. */
export async function released(): Promise<Build> {
  const root = join(repository, 'build', `released-${RELEASED.slice(0, 7)}`)
  if (!existsSync(root)) compile(root)
  // These paths and names belong to the release: they do not follow renames in this tree.
  const load = async <T>(...path: string[]): Promise<T> =>
    (await import(join(root, 'dist', 'lib', ...path))) as T
  const frame = await load<{ runProgram: Run }>('cli', 'frame', 'program.js')
  const node = await load<{ nodeProgram: () => unknown }>('cli', 'node', 'table.js')
  const publish = await load<{ publishProgram: () => unknown }>('cli', 'publish', 'table.js')
  return {
    root,
    library: await load('index.js'),
    node: (streams) => frame.runProgram(node.nodeProgram(), streams),
    publish: (streams) => frame.runProgram(publish.publishProgram(), streams)
  }
}

type Run = (program: unknown, streams: Streams) => Promise<number>

function compile(root: string): void {
  mkdirSync(join(repository, 'build'), { recursive: true })
  const cwd = mkdtempSync(`${root}-`)
  try {
    execFileSync('tar', ['-x'], { cwd, input: sources() })
    symlinkSync(join('..', '..', 'node_modules'), join(cwd, 'node_modules'))
    const off = ['declaration', 'declarationMap', 'sourceMap'].flatMap((f) => [`--${f}`, 'false'])
    execFileSync(join(repository, 'node_modules', '.bin', 'tsc'), ['--noCheck', ...off], { cwd })
    execFileSync(process.execPath, [join('dist', 'test', 'tools', 'modes.js')], { cwd })
    renameSync(cwd, root)
  } catch (error) {
    // Another test file may have finished the same build first.
    if (!existsSync(root)) throw error
  } finally {
    rmSync(cwd, { recursive: true, force: true })
  }
}

function sources(): Buffer {
  const tools = ['modes.ts', 'direct.ts'].map((name) => join('test', 'tools', name))
  const paths = ['lib', 'bin', 'package.json', 'tsconfig.json', ...tools]
  try {
    return execFileSync('git', ['archive', RELEASED, ...paths], { maxBuffer: 2 ** 26 })
  } catch (cause) {
    throw new Error(`commit ${RELEASED} is needed: run "git fetch --unshallow"`, { cause })
  }
}

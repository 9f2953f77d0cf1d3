import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { runProgram, type Program } from '../../../lib/cli/shared/program.ts'
import { nodeProgram } from '../../../lib/cli/node/program.ts'
import { publishProgram } from '../../../lib/cli/publish/program.ts'
import * as library from '../../../lib/index.ts'

/** A released commit. Its paths belong to the release: they do not follow renames in this tree. */
export interface Release {
  readonly name: string
  readonly commit: string
  /** The prefix of its recordings in `fixtures/compat`. */
  readonly fixtures: string
  /** The modules that export `runProgram`, `nodeProgram` and `publishProgram`. */
  readonly cli: readonly [string, string, string]
  /** Build scripts that must run after the compiler, and the sources that they need. */
  readonly scripts: readonly string[]
  readonly extraSources: readonly string[]
}

export const release253e776: Release = {
  name: '253e776',
  commit: '253e776d72b82690ea0f7eaa400c98b7ef03e189',
  fixtures: '',
  cli: ['frame/program', 'node/table', 'publish/table'],
  scripts: ['test/tools/modes'],
  extraSources: ['test/tools/modes.ts', 'test/tools/direct.ts']
}

export const releaseB684761: Release = {
  name: 'b684761',
  commit: 'b684761fd9a1d2b1e1e4a92ef6cf2030a5583314',
  fixtures: 'b684761/',
  cli: ['shared/program', 'node/program', 'publish/program'],
  scripts: [],
  extraSources: []
}

export const releaseC0fb483: Release = {
  ...releaseB684761,
  name: 'c0fb483',
  commit: 'c0fb483251fad2d967384897a92ad30efdde7f7b',
  fixtures: 'c0fb483/'
}

export const release710d1f8: Release = {
  ...releaseB684761,
  name: '710d1f8',
  commit: '710d1f89a29a5aab2173c672088f299512e36ca7',
  fixtures: '710d1f8/'
}

export const release2bd17c2: Release = {
  ...releaseB684761,
  name: '2bd17c2',
  commit: '2bd17c2a22c0778bf54830bad143bb49d0f3d2a6',
  fixtures: '2bd17c2/'
}

const release9c5d646: Release = {
  ...releaseB684761,
  name: '9c5d646',
  commit: '9c5d64645d0319852c646e213482829b2907ab56',
  fixtures: '9c5d646/'
}

export const releaseE329ef2: Release = {
  ...releaseB684761,
  name: 'e329ef2',
  commit: 'e329ef2f5dc6391585a9397a857c04c1331c79f8',
  fixtures: 'e329ef2/'
}

const releaseBe7a161: Release = {
  ...releaseB684761,
  name: 'be7a161',
  commit: 'be7a161fb74ef602ea73a83c1060ac49d2e1f793',
  fixtures: 'be7a161/'
}

const release4ee948f: Release = {
  ...releaseB684761,
  name: '4ee948f',
  commit: '4ee948f74f8ebb61f273c98c43945a0d03e25950',
  fixtures: '4ee948f/'
}

const release9132329: Release = {
  ...releaseB684761,
  name: '9132329',
  commit: '9132329bef587dc1daceb5abb16e0fe97bc11492',
  fixtures: '9132329/'
}

/** 0.33.0, the last version whose homes have format 0. */
export const release4eca9b6: Release = {
  ...releaseB684761,
  name: '4eca9b6',
  commit: '4eca9b64b540d8fca1864da31c63fd08848cc8fa',
  fixtures: '4eca9b6/'
}

/** 0.34.0, the oldest version that must fully work with this one. */
export const lastRelease: Release = {
  ...releaseB684761,
  name: 'ef4a6d9',
  commit: 'ef4a6d95a50173e1df0b15e5d70bca8f1d3450a9',
  fixtures: 'ef4a6d9/'
}

export const releases: readonly Release[] = [
  release253e776,
  releaseB684761,
  releaseC0fb483,
  release710d1f8,
  release2bd17c2,
  release9c5d646,
  releaseE329ef2,
  releaseBe7a161,
  release4ee948f,
  release9132329,
  release4eca9b6,
  lastRelease
]

/** The releases that have everything in `features.ts`. */
export const featureReleases: readonly Release[] = releases.slice(releases.indexOf(releaseB684761))

/** The releases that have everything in `servers.ts`. */
export const serverReleases: readonly Release[] = releases.slice(releases.indexOf(releaseC0fb483))

/** For a loop that runs each release: the oldest and the newest, or all under `npm run suite -- compat`. */
export function sampleOf(all: readonly Release[]): readonly Release[] {
  if (process.env['TEST_RELEASES'] === 'all') return all
  return all.filter((_, index) => index === 0 || index === all.length - 1)
}

export const repository = process.cwd()

type Streams = Parameters<typeof runProgram>[1]

/** One version of the package. Short commands run in this process, to save their start-up time. */
export interface Build {
  readonly root: string
  readonly library: typeof library
  readonly programs: { readonly node: () => Program; readonly publish: () => Program }
  readonly run: (program: Program, streams: Streams) => Promise<number>
}

export const current: Build = {
  root: repository,
  library,
  programs: { node: nodeProgram, publish: publishProgram },
  run: runProgram
}

/** Where a build keeps a module, given its path below `lib` in the released builds. */
export function modulePath(root: string, path: string): string {
  const layered = ['core', 'net', 'host', 'library'].map((layer) => `${layer}/${path}`)
  const candidates = [path, ...layered, path.replace(/^publish\//, 'publisher/')]
  return candidates.find((moved) => existsSync(join(root, 'lib', `${moved}.ts`))) ?? path
}

/** Imports a module of a build by its released path below `lib`, without the extension. */
export async function load<T>({ root }: Pick<Build, 'root'>, path: string): Promise<T> {
  return (await import(join(root, 'dist', 'lib', `${modulePath(root, path)}.js`))) as T
}

/** Compiles the release from git history on first use. It runs on the dependencies of its time. */
export async function released(release: Release): Promise<Build> {
  const root = join(repository, 'build', `released-${release.name}`)
  if (!existsSync(root)) compile(release, root)
  const [frame, node, publish] = release.cli
  const cli = <T>(path: string): Promise<T> => load({ root }, `cli/${path}`)
  return {
    root,
    library: await load({ root }, 'index'),
    programs: {
      node: (await cli<{ nodeProgram: () => Program }>(node)).nodeProgram,
      publish: (await cli<{ publishProgram: () => Program }>(publish)).publishProgram
    },
    run: (await cli<{ runProgram: Build['run'] }>(frame)).runProgram
  }
}

function compile(release: Release, root: string): void {
  mkdirSync(join(repository, 'build'), { recursive: true })
  const cwd = mkdtempSync(`${root}-`)
  try {
    execFileSync('tar', ['-x'], { cwd, input: sources(release) })
    const install = join(repository, 'scripts', 'install-released-dependencies.sh')
    const pins = (release === lastRelease ? release : release4eca9b6).name
    const modules = execFileSync(install, [pins], { encoding: 'utf8' }).trim()
    symlinkSync(modules, join(cwd, 'node_modules'))
    const off = ['declaration', 'declarationMap', 'sourceMap'].flatMap((f) => [`--${f}`, 'false'])
    const tsc = join(repository, 'node_modules', '.bin', 'tsc')
    for (const project of ['.', 'lib/dashboard/page', 'lib/publisher/dashboard/page']) {
      if (existsSync(join(cwd, project, 'tsconfig.json')))
        execFileSync(tsc, ['-p', project, '--noCheck', ...off], { cwd })
    }
    for (const script of release.scripts)
      execFileSync(process.execPath, [join('dist', `${script}.js`)], { cwd })
    renameSync(cwd, root)
  } catch (error) {
    // Another test file may have finished the same build first.
    if (!existsSync(root)) throw error
  } finally {
    rmSync(cwd, { recursive: true, force: true })
  }
}

function sources({ commit, extraSources }: Release): Buffer {
  const paths = ['lib', 'bin', 'package.json', 'tsconfig.json', ...extraSources]
  try {
    return execFileSync('git', ['archive', commit, ...paths], { maxBuffer: 2 ** 26 })
  } catch (cause) {
    throw new Error(`commit ${commit} is needed: run "git fetch --unshallow"`, { cause })
  }
}

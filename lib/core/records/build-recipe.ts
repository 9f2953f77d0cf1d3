/** Parses `ota-build.json`, the recipe for building a release from source. */
import { fromHex, type Bytes } from '../base/bytes.ts'
import { dependenciesMax } from '../base/limits.ts'
import { GIB, MIB, SECOND } from '../base/units.ts'
import { readEnv, readHook, readTreePath } from './ota-json/commands.ts'
import { Field } from './ota-json/field.ts'
import { parseJson } from './ota-json/strict-json.ts'
import type { Argv } from './ota-json/types.ts'

/** Located at the root of the source. */
export const recipeFile = 'ota-build.json'

const stepsMax = 32
const toolsMax = 8
const toolchainBytesMax = 64

/** A vendored file (hashed with BLAKE2b-256) or folder (identified by its tree digest). */
export interface Dependency {
  readonly path: string
  readonly hash: Bytes
}

/** How a source becomes a tree. Everything the build may use is named here. */
export interface Recipe {
  /** The exact version required of each program. */
  readonly toolchain: ReadonlyMap<string, string>
  /** Commands run in order from the source root, without a shell. */
  readonly steps: readonly Argv[]
  /** The output folder, which becomes the release tree. */
  readonly out: string
  /** Variables added to the standard build environment. */
  readonly env: ReadonlyMap<string, string>
  /** Folders that may contain only the listed dependencies. */
  readonly vendor: readonly string[]
  readonly dependencies: readonly Dependency[]
  /** The limit for all steps together. */
  readonly timeoutMs: number
  /** The limit per process. */
  readonly memoryBytes: number
}

/**
 * Parses and validates a recipe for publishers, builders and nodes. Rejects unknown keys except
 * `x-…`. Throws `BAD_TREE` with the path and a hint.
 */
export function decodeRecipe(bytes: Bytes): Recipe {
  const get = new Field(parseJson(bytes, recipeFile), '', recipeFile).object(
    'build',
    'toolchain',
    'steps',
    'out',
    'env',
    'vendor',
    'dependencies',
    'timeout',
    'memory'
  )
  get('build').oneOf(1)
  const steps = get('steps')
    .list(stepsMax)
    .map((step) => readHook(step))
  if (steps.length === 0) get('steps').fail('must list at least one step')
  const vendor = get('vendor').or([], (item) => item.set(16, readTreePath))
  const out = readTreePath(get('out'))
  const overlapping = [...vendor, recipeFile].find(
    (path) => isWithin(path, out) || isWithin(out, path)
  )
  if (overlapping !== undefined) get('out').fail(`overlaps "${overlapping}"`)
  return {
    toolchain: readToolchain(get('toolchain')),
    steps,
    out,
    env: get('env').or(new Map(), (field) => readEnv(field, 'build')),
    vendor,
    dependencies: get('dependencies').or([], (item) => readDependencies(item, vendor)),
    timeoutMs: get('timeout').or(600 * SECOND, (item) => item.seconds(1, 21_600)),
    memoryBytes: get('memory').or(2 * GIB, (item) => item.integer(64 * MIB, 1_024 * GIB))
  }
}

/** The toolchain as a release names it: `go 1.23.1, node 20.20.2`. */
export function toolchainText(toolchain: ReadonlyMap<string, string>): string {
  return [...toolchain]
    .map(([name, version]) => `${name} ${version}`)
    .toSorted()
    .join(', ')
}

/** Whether `path` is `folder` or inside it. */
export function isWithin(path: string, folder: string): boolean {
  return path === folder || path.startsWith(`${folder}/`)
}

/** Requires at least one tool, since a build is reproducible only with a known toolchain. */
function readToolchain(field: Field): Recipe['toolchain'] {
  const tools = new Map<string, string>()
  for (const [name, version] of field.entries(toolsMax)) {
    if (!/^[A-Za-z0-9][A-Za-z0-9._+-]{0,31}$/.test(name)) version.fail('invalid program name')
    tools.set(name, version.text(32, /^[A-Za-z0-9][A-Za-z0-9._+-]*$/))
  }
  if (tools.size === 0)
    field.fail('must list at least one program', 'for example "toolchain": { "node": "20.20.2" }')
  const size = toolchainText(tools).length
  if (size > toolchainBytesMax) field.fail(`at most ${toolchainBytesMax} bytes, have ${size}`)
  return tools
}

function readDependencies(field: Field, vendor: readonly string[]): readonly Dependency[] {
  const dependencies: Dependency[] = []
  for (const item of field.list(dependenciesMax)) {
    const get = item.object('path', 'hash')
    const path = readTreePath(get('path'))
    if (!vendor.some((folder) => isWithin(path, folder))) {
      get('path').fail(
        `"${path}" is not inside a vendor folder`,
        'list the folders that contain dependencies: "vendor": ["vendor"]'
      )
    }
    const other = dependencies.find((earlier) => isWithin(path, earlier.path))
    const within = other ?? dependencies.find((earlier) => isWithin(earlier.path, path))
    if (within !== undefined) get('path').fail(`"${path}" and "${within.path}" overlap`)
    dependencies.push({ path, hash: fromHex(get('hash').text(64, /^[0-9a-f]{64}$/)) })
  }
  return dependencies
}

/** Formats a release's source and build recipe as text and JSON. */
import { toHex } from '../../../core/base/bytes.ts'
import type { Source } from '../../../core/records/authority/release.ts'
import type { Recipe } from '../../../core/records/build-recipe.ts'
import type { Output } from '../../shared/output.ts'
import { pluralize, escapeText } from '../../../core/base/format-text.ts'

const DEPENDENCIES_SHOWN = 24

/** Lines after the first are indented by two spaces. */
export function sourceLines(out: Output, source: Source, recipe: Recipe | null): string[] {
  const lines = [
    `commit ${escapeText(source.commit)}  core ${out.id(source.core.key)}`,
    `  listing ${out.id(source.listingHash)}  recipe ${out.id(source.recipeHash)}  ` +
      `tools ${escapeText(source.toolchain)}`
  ]
  if (recipe !== null) return [...lines, ...recipeLines(recipe, out.options.long)]
  return [...lines, '  recipe unavailable: ota-publish pack --git REPO --tag T shows it']
}

/** `long` lists every dependency. */
export function recipeLines(recipe: Recipe, long: boolean): string[] {
  const { steps, env, dependencies, out } = recipe
  const variables = [...env].map(([name, value]) => `${name}=${escapeText(value)}`)
  const shown = long ? dependencies : dependencies.slice(0, DEPENDENCIES_SHOWN)
  const more = dependencies.length - shown.length
  return [
    ...steps.map((argv, index) => `  step ${index + 1}: ${argv.map(escapeText).join(' ')}`),
    `  output ${escapeText(out)}`,
    ...(env.size === 0 ? [] : [`  environment ${variables.join(' ')}`]),
    dependencies.length === 0
      ? '  dependencies none'
      : `  ${pluralize(dependencies.length, 'dependency', 'dependencies')}, vendored`,
    ...shown.map(({ path, hash }) => `    ${escapeText(path)}  ${toHex(hash)}`),
    ...(more === 0 ? [] : [`    and ${more} more: --long lists them`])
  ]
}

export function sourceData(source: Source) {
  return {
    commit: source.commit,
    bundleHash: source.bundleHash,
    listingHash: source.listingHash,
    recipeHash: source.recipeHash,
    toolchain: source.toolchain,
    sourceCore: source.core.key,
    sourceBytes: source.core.bytes
  }
}

export function recipeData({ steps, dependencies, out }: Recipe) {
  return {
    steps: steps.map((argv) => [...argv]),
    dependencies: dependencies.map(({ path, hash }) => ({ path, hash: toHex(hash) })),
    out
  }
}

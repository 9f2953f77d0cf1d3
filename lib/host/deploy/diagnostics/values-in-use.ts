/** Collects the values that the output mask must know. */
import { join } from 'node:path'
import { orNull } from '../../../core/base/errors.ts'
import type { ChannelVariables } from '../spec/channel-variables.ts'
import type { Site } from '../spec/installation.ts'
import { readOtaJson, readRunSpec, type LocalApp } from '../spec/runspec.ts'
import type { NamedValue } from './output-mask.ts'

interface Sources extends Site {
  readonly local: () => LocalApp
  readonly variables?: ChannelVariables
}

/** Every value that a process of the app has, or may get. */
export async function valuesInUse(sources: Sources): Promise<readonly NamedValue[]> {
  const started = await startedValues(sources)
  return [...namedValues(sources.local().env), ...(sources.variables?.all ?? []), ...started]
}

/** Whether anything shows that the app has, or once had, variables that may be secret. */
export async function hasHadVariables(sources: Sources): Promise<boolean> {
  const { disk, home, variables } = sources
  if (variables?.isInUse === true || (await valuesInUse(sources)).length > 0) return true
  return (await orNull(() => disk.stat(join(home.path, 'app.env.previous')))) !== null
}

export function namedValues(env: Readonly<Record<string, string>>): readonly NamedValue[] {
  return Object.entries(env).map(([name, value]) => ({ name, value }))
}

/**
 * The variables that the installed app was started with, which the settings may no longer have.
 * Those from the release's own `ota.json` are no secrets.
 */
async function startedValues({ disk, home }: Site): Promise<readonly NamedValue[]> {
  const pointer = await orNull(() => home.pointer())
  if (pointer === null) return []
  const paths = [home.runSpec(pointer.release), join(home.run, 'previous.run')]
  const specs = await Promise.all(paths.map((path) => orNull(() => readRunSpec(disk, path))))
  const values = specs.flatMap((spec) => namedValues(spec?.env ?? {}))
  if (values.length === 0) return []
  const ota = await orNull(() => readOtaJson(disk, home.tree(pointer.release)))
  return values.filter(({ name, value }) => ota?.env.get(name) !== value)
}

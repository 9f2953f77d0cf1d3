import { orNull } from '../../core/base/errors.ts'
import { pluralize } from '../../core/base/format-text.ts'
import type { LoadedConfig } from '../../host/config/read-config.ts'
import { Home } from '../../host/deploy/home/home.ts'
import { readOtaJson, readRunSpec } from '../../host/deploy/spec/runspec.ts'
import { realDisk } from '../../host/system/disk.ts'

/** Warns if the environment file is empty, although the installed app has variables from it. */
export async function emptiedEnvFileWarnings(
  path: string,
  { config, emptyEnvFile }: LoadedConfig
): Promise<readonly string[]> {
  if (emptyEnvFile === undefined) return []
  const disk = realDisk()
  const home = new Home(disk, path)
  const lost = await orNull(async () => {
    const pointer = await home.pointer()
    if (pointer === null) return []
    const { env } = await readRunSpec(disk, home.runSpec(pointer.release))
    const signed = (await readOtaJson(disk, home.tree(pointer.release))).env
    const isKept = (name: string): boolean =>
      Object.hasOwn(config.app.env, name) || signed.get(name) === env[name]
    return Object.keys(env).filter((name) => !isKept(name))
  })
  return lost === null || lost.length === 0 ? [] : [describeEmptyFile(emptyEnvFile, lost)]
}

export function describeEmptyFile(path: string, lost: readonly string[]): string {
  const names = lost.slice(0, 3).join(', ') + (lost.length > 3 ? ', …' : '')
  return `${path} is empty, so the app loses ${pluralize(lost.length, 'variable')} (${names})`
}

import { basename } from 'node:path'
import { isAtLeast } from '../../core/base/parse.ts'
import { findNearest, indexKeyLines } from './key-lines.ts'
import { dropInVersion, isTable, type ConfigError, type ConfigSource } from './layers.ts'
import type { NodeConfig } from './schema.ts'

/** Whether `[self]` configures a network from which the daemon updates itself. */
export function hasSelfUpdate({ self }: Pick<NodeConfig, 'self'>): boolean {
  return self.network !== null || self.invite !== null
}

/** The version that introduced each key. An older daemon does not start with a key that it lacks. */
const keysSince: Readonly<Record<string, string>> = {
  'hooks.finally': '0.32',
  'policy.approve': '0.32'
}

/** The keys in `sources`, the files of the configuration, with which a rollback of the daemon would fail. */
export function fallbackErrors(
  file: string,
  sources: readonly ConfigSource[]
): readonly ConfigError[] {
  return sources.flatMap(({ layer, origin, text }) =>
    Object.entries(keysSince).flatMap(([key, since]) => {
      const [section = '', name = ''] = key.split('.')
      const table = layer[section]
      const readSince = origin === file ? null : dropInVersion(basename(origin))
      if (!isTable(table) || !(name in table) || isAtLeast(readSince ?? '0', since)) return []
      const remedy = `move it to ${file}.d/since-${since}.toml, which those daemons skip`
      const message = `[self] can bring back a daemon before ${since}, which would not start with this key; ${remedy}`
      return [{ key, origin, line: findNearest(indexKeyLines(text), key), text: message }]
    })
  )
}

import type { Pack } from '../../core/artifact/pack.ts'
import { toHex } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { escapeText, listFirst } from '../../core/base/format-text.ts'
import { changedPaths } from '../../core/artifact/diff.ts'

type Build = Pick<Pack, 'manifest' | 'treeDigest'>

const PATHS_SHOWN = 10

/** The error for two builds of one source that differ. */
export function unreproducibleError(first: Build, second: Build, platform: string): OtaError {
  const paths = changedPaths(first.manifest, second.manifest).map(escapeText)
  const text = `the build is not reproducible: two runs differ in ${listFirst(paths, PATHS_SHOWN)}`
  return new OtaError('BUILD_MISMATCH', text, {
    hint: 'keep the current time and random values out of these files, or use SOURCE_DATE_EPOCH; then commit the fix',
    facts: { have: toHex(second.treeDigest), need: toHex(first.treeDigest), platform }
  })
}

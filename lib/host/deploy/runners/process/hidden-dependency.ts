import { locateProgram } from '../../requirements/check-programs.ts'
import { isBuildMachinePath } from '../../requirements/check-paths.ts'
import { isWithin } from '../../requirements/requirement.ts'
import { appProgram, hintOf } from '../../requirements/suspects.ts'
import type { JailRunResult } from '../../shadow/jail-run.ts'
import type { Installation } from '../../spec/installation.ts'

/** In the jail, and private to the release. */
const ownFolders = ['/app/tree', '/app/state']

/**
 * The host's file or program whose absence failed a shadow, or null. The jail shows only system
 * folders, so just a real start can tell whether the host provides it.
 */
export async function findHiddenDependency(
  app: Installation,
  { answer, output, probe = null, exitCode = null, errno = null }: JailRunResult
): Promise<string | null> {
  if (answer !== 'fail') return null
  const hint = hintOf({ output, probe, exitCode })
  if (hint !== null && 'path' in hint) {
    const { path } = hint
    if (path === null || ownFolders.some((folder) => isWithin(folder, path))) return null
    return (await isBuildMachinePath(path)) ? null : path
  }
  const unstarted = errno === 'ENOENT' ? app.spec.argv[0] : undefined
  const name = hint?.kind === 'program' ? hint.name : unstarted
  const file = name === undefined ? null : await locateProgram(appProgram(app, name), null)
  return file === null || isWithin(app.paths.tree, file) ? null : file
}

/** Checks that the program of a start command exists. */
import { constants } from 'node:fs'
import { access } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { OtaError } from '../../../../core/base/errors.ts'
import { execErrno } from '../../../sandbox/privileges/drop.ts'
import { environment, pathExpander } from '../../spec/environment.ts'
import type { Installation } from '../../spec/installation.ts'

/** Throws if the operator's command is missing for the new tree, so the old version stays. */
export async function checkLocalCommand({ home, spec }: Installation): Promise<void> {
  const { release, argv, overridden } = spec
  if (!overridden) return
  const appPaths = home.places(release, '0-0')
  const program = pathExpander(appPaths)(argv[0] ?? '')
  const path = environment(appPaths, spec)['PATH'] ?? ''
  const paths = program.includes('/')
    ? [resolve(appPaths.tree, program)]
    : path.split(':').map((folder) => join(folder, program))
  for (const candidate of paths) {
    if (await canRun(candidate)) return
  }
  throw new OtaError('CONFIG_INVALID', `[app] command: there is no program "${program}"`, {
    hint: `release ${release} may have moved it; check ${appPaths.tree}`
  })
}

export async function findStartFault({ spec, paths }: Installation): Promise<string | null> {
  const [program = ''] = spec.argv
  const lookup = { cwd: paths.tree, path: spec.env['PATH'] ?? process.env['PATH'] ?? '' }
  return (await execErrno(program, lookup)) === null ? null : `its program "${program}" is missing`
}

async function canRun(path: string): Promise<boolean> {
  return await access(path, constants.X_OK).then(
    () => true,
    () => false
  )
}

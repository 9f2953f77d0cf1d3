/** Chooses what to check on the host after a failure. A hint alone never excuses a release. */
import { normalize } from 'node:path'
import { diskMarginBytes } from '../../../core/base/limits.ts'
import { MIB } from '../../../core/base/units.ts'
import { splitAddress } from '../../launcher/sockets/listening.ts'
import { pathExpander, spawnOrder } from '../spec/environment.ts'
import type { RunSpec } from '../spec/runspec-format.ts'
import { findErrorHint, type ErrorHint } from './error-hints.ts'
import { type Requirement, type RequirementOf } from './requirement.ts'
import type { Installation } from '../spec/installation.ts'
import { isWithin } from '../../../core/records/build-recipe.ts'
import type { Failure } from '../diagnostics/failure-store.ts'
import { readIsListenRefusal } from '../../../core/records/released-sentences.ts'

/** The parts of a recorded failure that can point to its cause. */
export type Symptoms = Pick<Failure, 'message' | 'output' | 'probe' | 'exitCode' | 'errno'>

/** What failed: the live release, its shadow, or one of its state hooks. */
export type FailedStage = 'app' | 'shadow' | 'migrate' | 'check'

/** Messages such as "shutting down" that may follow a fatal error. */
const exitSlack = 2

export function hintOf({
  output,
  probe,
  exitCode
}: Pick<Symptoms, 'output' | 'probe' | 'exitCode'>): ErrorHint | null {
  return findErrorHint(output, exitCode === null ? 0 : exitSlack) ?? findErrorHint(probe ?? '', 0)
}

export function appProgram({ spec, paths }: Installation, name: string): RequirementOf<'program'> {
  const path = spawnOrder(spec, '', paths).env['PATH'] ?? ''
  return { kind: 'program', name: pathExpander(paths)(name), path, tree: paths.tree, by: 'app' }
}

/** The host's programs that `argv` and the probes run, except those that the app itself creates. */
export function programsOf(app: Installation, argv: readonly string[]): readonly Requirement[] {
  return [argv, ...app.spec.probes.flatMap((probe) => ('run' in probe ? [probe.run] : []))]
    .flatMap((command) => command.slice(0, 1).map((name) => appProgram(app, name)))
    .filter(({ name }) => !isWithin(name, app.paths.state) && !isWithin(name, app.paths.tmp))
}

/** The program or shared library that `hint` reports as missing. */
export function programSuspects(
  hint: ErrorHint | null,
  program: (name: string) => Requirement
): readonly Requirement[] {
  if (hint?.kind === 'program') return [program(hint.name)]
  return hint?.kind === 'library' ? [{ kind: 'library', name: hint.name }] : []
}

/** The requirements that may explain the failure of a live process, most specific first. */
export function liveSuspects(
  app: Installation,
  failure: Symptoms,
  declared: readonly Requirement[]
): readonly Requirement[] {
  const { spec, paths } = app
  const hint = hintOf(failure)
  const folders = [paths.state, paths.tmp]
  const bytes = hint?.kind === 'full' ? diskMarginBytes : MIB
  return [
    ...programSuspects(hint, (name) => appProgram(app, name)),
    ...hintedSuspects(app, hint),
    ...declared,
    ...listenSuspects(spec, failure, hint),
    ...folders.flatMap((path): readonly Requirement[] => [
      { kind: 'exists', path },
      { kind: 'access', path, mode: 'write', by: 'app' },
      { kind: 'space', path, bytes }
    ])
  ]
}

/** The declared addresses, if the app binds them itself or the launcher failed to. */
export function listenSuspects(
  { listen, proxy, passes }: RunSpec,
  { errno, message }: Symptoms,
  hint: ErrorHint | null
): readonly Requirement[] {
  const isRefused = errno !== null && readIsListenRefusal(message)
  if (!isRefused && (proxy || passes)) return []
  const isDenied = isRefused ? errno === 'EACCES' : hint?.kind === 'low-port'
  const isUnassigned = isRefused ? errno === 'EADDRNOTAVAIL' : hint?.kind === 'address'
  return listen.map(({ address }): Requirement => {
    const { host, port } = splitAddress(address)
    if (isDenied) return { kind: 'low-port', port }
    return isUnassigned ? { kind: 'address', host } : { kind: 'port', host, port }
  })
}

function hintedSuspects(app: Installation, hint: ErrorHint | null): readonly Requirement[] {
  if (hint === null || 'name' in hint) return []
  if ('host' in hint) {
    const { kind, host, port } = hint
    if (kind === 'address') return [{ kind, host }]
    if (port === null) return []
    return [kind === 'port' ? { kind, host, port } : { kind, port }]
  }
  const { tree, state } = app.paths
  const execMount = hint.kind === 'denied' ? [{ kind: 'exec-mount', path: tree } as const] : []
  if (hint.path === null) return execMount
  const path = normalize(hint.path)
  if (isWithin(path, tree)) return execMount
  const isHosts = isHostPath(app, path)
  if (hint.kind === 'missing') return isHosts ? [{ kind: 'exists', path }] : []
  if (!isHosts && !isWithin(path, state)) return []
  if (hint.kind === 'full') return [{ kind: 'space', path, bytes: diskMarginBytes }]
  return (['read', 'write'] as const).map((mode) => ({ kind: 'access', path, mode, by: 'app' }))
}

/** Whether the operator provides the path, rather than the release or the node. */
function isHostPath({ home, paths }: Installation, path: string): boolean {
  return isWithin(path, paths.config) || !isWithin(path, home.path)
}

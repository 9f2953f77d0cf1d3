/** What a container needs from the host. Its programs and files come from the image. */
import { diskMarginBytes } from '../../../../core/base/limits.ts'
import { MIB } from '../../../../core/base/units.ts'
import type { Requirement } from '../../requirements/requirement.ts'
import { hintOf, listenSuspects, type Symptoms } from '../../requirements/suspects.ts'
import type { Installation } from '../../spec/installation.ts'
import { settingsOf, isolationFormat } from './container-spec.ts'
import * as json from '../../../../core/records/json-format.ts'

/** The programs that run before the image's own code, as they name themselves in errors. */
const startError = /\b(?:cannot start the container|runc|unshare|koffi)\b/

export function containerRequirements({ spec }: Installation): readonly Requirement[] {
  const { ports, isolation } = settingsOf(spec)
  const subject = isolation && json.stringify(isolationFormat, isolation)
  return [
    ...(subject ? [{ check: 'container-isolation', subject }] : []),
    { check: 'container' },
    ...(ports ? [{ check: 'container-network', ...(isolation && { subject: 'isolated' }) }] : [])
  ].map((item) => ({ kind: 'runner', ...item }))
}

export function containerSuspects(app: Installation, failure: Symptoms): readonly Requirement[] {
  const { spec, paths, home } = app
  const hint = hintOf(failure)
  // That check creates a container, which must not delay the rollback of an app that crashed.
  const isUnstarted = failure.errno !== null || startError.test(failure.output)
  const bytes = hint?.kind === 'full' ? diskMarginBytes : MIB
  return [
    ...(isUnstarted ? containerRequirements(app) : []),
    ...listenSuspects(spec, failure, hint),
    ...[paths.state, home.path].map((path) => ({ kind: 'space', path, bytes }) as const)
  ]
}

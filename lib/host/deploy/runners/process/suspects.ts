/** What a process needs from the host, where its commands find their programs. */
import { dirname } from 'node:path'
import { systemPath } from '../../../sandbox/jail/system-mounts.ts'
import type { Requirement } from '../../requirements/requirement.ts'
import {
  appProgram,
  hintOf,
  liveSuspects,
  programsOf,
  programSuspects,
  type FailedStage,
  type Symptoms
} from '../../requirements/suspects.ts'
import type { Installation } from '../../spec/installation.ts'
import { readOtaJson } from '../../spec/runspec.ts'

export function processRequirements(app: Installation): readonly Requirement[] {
  return programsOf(app, app.spec.argv)
}

export async function processSuspects(
  app: Installation,
  failure: Symptoms,
  stage: FailedStage
): Promise<readonly Requirement[]> {
  if (stage === 'app') return liveSuspects(app, failure, processRequirements(app))
  if (stage !== 'shadow') return await hookSuspects(app, failure, stage)
  const program = (name: string) => appProgram(app, name.replace(/^\/app\/tree\//, './'))
  return [...programSuspects(hintOf(failure), program), ...processRequirements(app)]
}

async function hookSuspects(
  { disk, paths: { tree } }: Installation,
  failure: Symptoms,
  hook: 'migrate' | 'check'
): Promise<readonly Requirement[]> {
  const path = `${dirname(process.execPath)}:${systemPath}`
  const program = (name: string) =>
    ({ kind: 'program', name: name.replace(/^\/app\//, './'), path, tree, by: 'daemon' }) as const
  const names = (await readOtaJson(disk, tree))[hook]?.run.slice(0, 1) ?? []
  return [...programSuspects(hintOf(failure), program), ...names.map(program)]
}

/** What the run spec of a data release with an `activate` command says about its service. */
import * as v from 'valibot'
import { activateText } from '../../../../core/records/ota-json/activate-section.ts'
import type { Activate } from '../../../../core/records/ota-json/types.ts'
import type { RequirementOf } from '../../requirements/requirement.ts'
import type { RunSpec } from '../../spec/runspec-format.ts'
import { mergeRunSpec, noLocalApp, type Candidate, type LocalApp } from '../../spec/runspec.ts'
import { toLoopback } from '../../supervisor/app-process.ts'

const settingsSchema = v.object({
  activate: v.object({
    run: v.pipe(v.array(v.string()), v.readonly()),
    timeoutMs: v.number(),
    privileged: v.boolean()
  }),
  /** Where probes and scrapes reach the service: `host:port` by listen name. */
  addresses: v.record(v.string(), v.string()),
  validateMs: v.number()
})

export type ServiceSettings = v.InferOutput<typeof settingsSchema>

/** Null for data without an `activate` command. */
export function serviceSettingsOf({ runnerSettings }: RunSpec): ServiceSettings | null {
  const parsed = v.safeParse(settingsSchema, runnerSettings)
  return parsed.success ? parsed.output : null
}

/** The spec lists no `listen` entries, because those are the addresses that the node must own. */
export function serviceSpec(candidate: Candidate, activate: Activate, local: LocalApp): RunSpec {
  const { env, listen, probes, healthIntervalMs, startTimeoutMs } = local
  const applicable = { ...noLocalApp, env, listen, probes, healthIntervalMs, startTimeoutMs }
  const spec = mergeRunSpec(candidate, applicable)
  const addresses = spec.listen.map(({ name, address }) => [name, toLoopback(address)] as const)
  const runnerSettings: ServiceSettings = {
    activate,
    addresses: Object.fromEntries(addresses),
    validateMs: candidate.ota.validate?.timeoutMs ?? 0
  }
  return { ...spec, listen: [], runnerSettings }
}

/** The operator's permission, if the command needs one. */
export function permissionFor({ run, privileged }: Activate): RequirementOf<'runner'> | null {
  return privileged ? { kind: 'runner', check: 'privilege', subject: activateText(run) } : null
}

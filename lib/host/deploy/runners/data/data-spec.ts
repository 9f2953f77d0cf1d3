/**
 * The run spec (the stored settings for this machine) of a data release, which has files but no program. With
 * an `activate` command, it also says how to activate and probe the external service that uses the files.
 */
import { orNull } from '../../../../core/base/errors.ts'
import * as json from '../../../../core/records/json-format.ts'
import { activateText } from '../../../../core/records/ota-json/activate-section.ts'
import type { Activate } from '../../../../core/records/ota-json/types.ts'
import type { Site } from '../../spec/installation.ts'
import type { RunSpec } from '../../spec/runspec-format.ts'
import {
  readRunSpec,
  mergeRunSpec,
  noLocalApp,
  type Candidate,
  type LocalApp
} from '../../spec/runspec.ts'
import type { RequirementOf } from '../../requirements/requirement.ts'
import { toLoopback } from '../../supervisor/app-process.ts'

/** The stored form has no other mark, because older daemons wrote and read none. */
export function isDataSpec({ runner, argv }: RunSpec): boolean {
  return runner === undefined && argv.length === 0
}

/** Null for another kind of release, or if the run spec cannot be read. */
export async function readDataSpec({ disk, home }: Site, release: string): Promise<RunSpec | null> {
  const spec = await orNull(() => readRunSpec(disk, home.runSpec(release)))
  return spec !== null && isDataSpec(spec) ? spec : null
}

const settingsFormat = json.struct({
  activate: json.struct({
    run: json.array(json.string),
    timeoutMs: json.number,
    privileged: json.boolean
  }),
  /** Where probes and scrapes reach the service: `host:port` by listen name. */
  addresses: json.record(json.string),
  validateMs: json.number
})

export type ServiceSettings = json.Infer<typeof settingsFormat>

/** Null for data without an `activate` command. */
export function serviceSettingsOf({ runnerSettings }: RunSpec): ServiceSettings | null {
  return json.validate(settingsFormat, runnerSettings)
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

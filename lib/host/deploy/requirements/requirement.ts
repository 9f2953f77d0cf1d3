/** What a release may need from the host, and the fault if it is missing. */
import * as json from '../../../core/records/json-format.ts'

const userFormat = json.oneOf('app', 'daemon')

const requirementFormat = json.tagged('kind', {
  /** `name` is looked up like a command: on the search `path`, or relative to the release's `tree`. */
  program: { name: json.string, path: json.string, tree: json.string, by: userFormat },
  library: { name: json.string },
  /** The file system of `path` permits running programs. */
  'exec-mount': { path: json.string },
  exists: { path: json.string },
  access: { path: json.string, mode: json.oneOf('read', 'write'), by: userFormat },
  space: { path: json.string, bytes: json.number },
  /** No other program listens on the port. */
  port: { host: json.string, port: json.number },
  /** The port is not reserved for root. */
  'low-port': { port: json.number },
  /** Something that only one runner needs. `check` is a key of its `checks`. */
  runner: { check: json.string, subject: json.optional(json.string) },
  /** The IP address belongs to this machine. */
  address: { host: json.string }
})

export const hostFaultFormat = json.struct({
  reason: json.oneOf('runtime', 'mount', 'denied', 'disk', 'port'),
  text: json.string,
  remedy: json.string,
  /** The fault is repaired once this is met. */
  requirement: requirementFormat
})

export type Requirement = json.Infer<typeof requirementFormat>
export type RequirementOf<K extends Requirement['kind']> = Extract<Requirement, { kind: K }>
/** What any release may need. */
export type CommonRequirement = Exclude<Requirement, { kind: 'runner' }>
export type HostFault = json.Infer<typeof hostFaultFormat>

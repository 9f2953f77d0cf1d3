/** What a release may need from the host, and the fault if it is missing. */
import * as v from 'valibot'

const userSchema = v.picklist(['app', 'daemon'])

const requirementSchema = v.variant('kind', [
  /** `name` is looked up like a command: on the search `path`, or relative to the release's `tree`. */
  v.object({
    kind: v.literal('program'),
    name: v.string(),
    path: v.string(),
    tree: v.string(),
    by: userSchema
  }),
  v.object({ kind: v.literal('library'), name: v.string() }),
  /** The file system of `path` permits running programs. */
  v.object({ kind: v.literal('exec-mount'), path: v.string() }),
  v.object({ kind: v.literal('exists'), path: v.string() }),
  v.object({
    kind: v.literal('access'),
    path: v.string(),
    mode: v.picklist(['read', 'write']),
    by: userSchema
  }),
  v.object({ kind: v.literal('space'), path: v.string(), bytes: v.number() }),
  /** No other program listens on the port. */
  v.object({ kind: v.literal('port'), host: v.string(), port: v.number() }),
  /** The port is not reserved for root. */
  v.object({ kind: v.literal('low-port'), port: v.number() }),
  /** Something that only one runner needs. `check` is a key of its `checks`. */
  v.object({ kind: v.literal('runner'), check: v.string(), subject: v.optional(v.string()) }),
  /** The IP address belongs to this machine. */
  v.object({ kind: v.literal('address'), host: v.string() })
])

export const hostFaultSchema = v.object({
  reason: v.picklist(['runtime', 'mount', 'denied', 'disk', 'port']),
  text: v.string(),
  remedy: v.string(),
  /** The fault is repaired once this is met. */
  requirement: requirementSchema
})

export type Requirement = v.InferOutput<typeof requirementSchema>
export type RequirementOf<K extends Requirement['kind']> = Extract<Requirement, { kind: K }>
/** What any release may need. */
export type CommonRequirement = Exclude<Requirement, { kind: 'runner' }>
export type HostFault = v.InferOutput<typeof hostFaultSchema>

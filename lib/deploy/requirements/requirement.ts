/** What a release may need from the host, and the fault if it is missing. */
import * as v from 'valibot'
import type { AppUser } from '../../host/sandbox/privileges/app-user.ts'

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
  /** The operator lets a release run the command with the daemon's privileges. */
  v.object({ kind: v.literal('privilege'), command: v.string() }),
  /** The host and the launcher of `home` can run containers. */
  v.object({ kind: v.literal('container'), home: v.string() }),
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
export type HostFault = v.InferOutput<typeof hostFaultSchema>

export interface CheckContext {
  /** The app user; null for the daemon's own. */
  readonly user: AppUser | null
  /** The home's `run` folder. */
  readonly run: string
  /** The commands of `[app] allowActivate`. */
  readonly allowed?: readonly string[] | undefined
}

export function isWithin(folder: string, path: string): boolean {
  return path === folder || path.startsWith(`${folder}/`)
}

/** The types of a parsed `ota.json`. Most follow from the declarations of its fields, which describe them. */
import type { ValueOf } from './shape.ts'
import type { otaFile } from './top-level.ts'

/**
 * The `ota.json` at the root of a tree, with defaults applied and durations in milliseconds. It is
 * covered by the signed tree digest.
 */
export interface OtaJson extends Readonly<ValueOf<typeof otaFile>> {}

export type Listen = OtaJson['listen'][number]
export type Handover = OtaJson['handover']
export type StateRules = OtaJson['state']
/** A worker or scheduled job. */
export type FurtherProcess = NonNullable<OtaJson['processes']>[number]
export type ImageSection = NonNullable<OtaJson['image']>
export type MetricsEndpoint = NonNullable<OtaJson['metrics']>
export type Persist = NonNullable<OtaJson['persist']>
export type Activate = NonNullable<OtaJson['activate']>
export type PeerTest = NonNullable<OtaJson['peerTest']>
export type Hook = NonNullable<OtaJson['release']>
export type Kind = NonNullable<ReturnType<StateRules['kinds']['get']>>

/** A program and its arguments, no shell; the program is a name on PATH or a path in the tree. */
export type Argv = readonly string[]

import type { Client } from '../clients.ts'

/** What a service needs in order to be healthy. It keeps its data when it is stopped. */
export interface Database {
  start(): Promise<void>
  stop(): Promise<void>
}

export const versions = ['1.0.0', '2.0.0', '3.0.0', '4.0.0'] as const

/** A service that keeps uploads in its release folder and records in a database. */
export interface ProductionService {
  readonly database: Database
  /** Reads back only the items whose record and upload both exist. */
  readonly client: Client
  /** Must appear in every node's `log/app.log`. */
  readonly logged: RegExp
  /** Writes the files of a version, and returns the fields of its `ota.json`. */
  build(folder: string, version: string): Promise<{ readonly handover: object }>
  readonly migrations?: {
    /** Makes the release command of a built folder fail with this output. */
    break(folder: string): Promise<RegExp>
    /** The lines `VERSION start UID` and `VERSION end` of every run so far. */
    runs(): Promise<readonly string[]>
  }
}

export interface ServiceContext {
  readonly folder: string
  /** The user for the database; the current one if undefined. */
  readonly account: { readonly uid: number; readonly gid: number } | undefined
}

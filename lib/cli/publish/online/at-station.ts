import type { Log } from '../../../base/ports.ts'
import { SECOND } from '../../../base/units.ts'
import type { Authority } from '../../../authority/authority.ts'
import { sleep } from '../../../base/sleep.ts'
import type { Desk } from '../../../publish/desk.ts'
import type { OperationOptions } from '../../../publish/operation.ts'
import { amount } from '../../frame/text.ts'
import { Station, type Network } from './station.ts'

/** Whose station it is, and whom it reaches. */
interface Post {
  readonly desk: Desk
  readonly authority: Authority
  /** Null: nobody. */
  readonly network: Network | null
  /** False: the store is left to the command that holds it. */
  readonly feeds?: boolean
  /** Of trees and patches; default: no limit. */
  readonly uploadBytesPerSecond?: number
}

/** Opens a station, works there, and closes it whatever comes of that. */
export async function atStation<T>(
  { out }: OperationOptions,
  { desk, authority, ...options }: Post,
  work: (station: Station) => Promise<T>
): Promise<T> {
  const log: Log = (event, facts) =>
    out.detail(facts === undefined ? event : `${event} ${JSON.stringify(facts)}`)
  const station = new Station(desk, authority, { ...options, log })
  try {
    await station.ready()
    return await work(station)
  } finally {
    await station.close()
  }
}

/** Waits until peers brought what `isHere` looks for, or the time is over; nobody there is fine. */
export async function askUntil(
  { out, signal }: OperationOptions,
  { desk, station }: { readonly desk: Desk; readonly station: Station },
  wish: { readonly what: string; readonly withinMs: number; readonly isHere: () => boolean }
): Promise<void> {
  const endMs = desk.clock.steadyMs() + wish.withinMs
  while (!wish.isHere() && desk.clock.steadyMs() < endMs) {
    signal.throwIfAborted()
    out.progress(wish.what, amount(station.wire?.peers().length ?? 0, 'peer'))
    await sleep(desk.clock, SECOND / 4, signal)
  }
}

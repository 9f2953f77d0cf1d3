import type { Authority } from '../../../authority/authority.ts'
import type { Pool } from '../../../crowd/pool.ts'
import type { Desk } from '../../../publish/desk.ts'
import type { Context } from '../../frame/program.ts'
import { atStation } from './at-station.ts'
import { networkOf } from './network.ts'
import { firstLook, keptEvidence, wholeLook } from './look.ts'

/**
 * The same, with what peers know when the command says how to reach them; so a signer without a
 * network is never made to wait.
 */
export async function evidenceOf(
  context: Context,
  desk: Desk,
  authority: Authority
): Promise<Pool> {
  const { flags } = context
  const isOnline =
    flags.list('peers').length > 0 || flags.text('bootstrap') !== null || context.config !== null
  return isOnline ? await askPeers(context, desk, authority) : await keptEvidence(desk, authority)
}

/**
 * What peers know, the public ones unless told otherwise; a look takes `--timeout` at most.
 * `counted`: how many were heard of what is looked for: the look lasts until that stays the same.
 */
export async function askPeers(
  context: Context,
  desk: Desk,
  authority: Authority,
  counted: ((pool: Pool) => number) | null = null
): Promise<Pool> {
  const network = await networkOf(context, desk)
  return await atStation(context, { desk, authority, network, feeds: false }, async (station) => {
    if (counted === null) await firstLook(context, desk, station)
    else await wholeLook(context, desk, station, counted)
    return station.pool
  })
}

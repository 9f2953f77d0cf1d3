import { resolve } from 'node:path'
import { equal, fromText, type Bytes } from '../../../base/bytes.ts'
import { isOtaError, OtaError } from '../../../base/errors.ts'
import type { Disk } from '../../../base/ports.ts'
import type { InviteFile } from '../../../records/people.ts'
import { createHome } from '../../../host/rights/access.ts'
import { checkInvite } from '../../../trust/invites.ts'
import { formatJoin, parseJoin, type Join } from '../../../trust/join.ts'
import { toShortName } from '../../../trust/names.ts'
import type { Context, Outcome } from '../../frame/program.ts'
import type { NodeConfig } from './schema.ts'
import { configFileOf, homeOf } from '../home.ts'
import { realDisk } from '../../../host/disk.ts'
import { joinOfInvite, readInvite } from '../invite.ts'
import { networkOf } from '../offline/belief.ts'
import { readConfig } from './read.ts'

/** What a call of `join` asks for. */
interface Asked {
  readonly told: Join
  readonly invite: { readonly file: InviteFile; readonly path: string } | null
  readonly slot: number | null
}

/** Writes the configuration for `ota-node join`. */
export async function run(context: Context): Promise<Outcome> {
  const disk = realDisk()
  const asked = await askedOf(context, disk)
  const { file } = configFileOf(context)
  const { network, checkpoint } = asked.told
  const joinText = formatJoin(network, checkpoint)
  const slot = asked.slot
  const data = { network: joinText, config: file, invite: asked.invite?.path ?? null, slot }
  const short = toShortName(network)
  await refuseOtherHome(context, disk, network)
  const isThere = (await disk.stat(file)) !== null
  if (isThere) {
    await refuseOtherConfig(context, asked)
    context.out.result('join', data, `joined ${short} already; start with: ${startWith(context)}`)
    return { data }
  }
  if (context.dryRun) {
    context.out.result('join', data, `would write ${file}`)
    return { data }
  }
  const lines = [
    `network = "${joinText}"`,
    ...(asked.invite === null ? [] : [`invite = ${JSON.stringify(asked.invite.path)}`]),
    ...(slot === null ? [] : [`slot = ${slot}`])
  ]
  if (context.home !== null) await createHome(resolve(context.home))
  await disk.makeFolder(resolve(file, '..'))
  await disk.writeDurable(file, fromText(`${lines.join('\n')}\n`))
  context.out.result('join', data, `joined ${short}; start with: ${startWith(context)}`)
  return { data }
}

/** The command as it has to be typed from here. */
function startWith({ home }: Context): string {
  return home === null ? 'ota-node run' : `ota-node run --home ${home}`
}

async function askedOf(context: Context, disk: Disk): Promise<Asked> {
  const word = context.args[0] ?? ''
  const named = context.flags.text('invite')
  const isFile = (await disk.stat(resolve(word)))?.type === 'file'
  if (isFile && named !== null) {
    throw new OtaError('USAGE', 'an invite file is given twice', {
      hint: 'give the file alone, or a join string and --invite FILE'
    })
  }
  const path = isFile ? resolve(word) : named === null ? null : resolve(named)
  const slot = context.flags.count('slot', 0, 65_535)
  if (path === null) {
    if (slot === null) return { told: joinOf(word), invite: null, slot }
    throw new OtaError('USAGE', '--slot needs an invite', {
      hint: 'give the invite file in place of the join string, or with --invite FILE'
    })
  }
  const file = await readInvite(disk, path)
  checkInvite(file, { slot, nowMs: Date.now() })
  const own = joinOfInvite(file)
  const told = isFile ? own : parseJoin(word)
  if (equal(told.network, own.network)) return { told, invite: { file, path }, slot }
  throw new OtaError('WRONG_NETWORK', `${path} invites to network ${toShortName(own.network)}`, {
    hint: `ask who invites for ${toShortName(told.network)} for an invite of that network`
  })
}

/** What is neither may be either, mistyped. */
function joinOf(word: string): Join {
  try {
    return parseJoin(word)
  } catch (cause) {
    if (!isOtaError(cause, 'USAGE')) throw cause
    throw new OtaError('USAGE', `"${word}" is no file here, and no join string`, {
      hint: 'ota-publish invite writes an invite, ota-publish join says the join string',
      cause
    })
  }
}

/** A home that holds statements of one network never takes another's. */
async function refuseOtherHome(context: Context, disk: Disk, network: Bytes): Promise<void> {
  const held = await networkOf(disk, homeOf(context))
  if (held === null || equal(held, network)) return
  throw new OtaError('CONFIG_INVALID', `this home belongs to network ${toShortName(held)}`, {
    hint: 'give each network a home of its own with --home DIR'
  })
}

/** The config that is there says the same, or is the operator's to change. */
async function refuseOtherConfig(context: Context, { told, invite, slot }: Asked): Promise<void> {
  const { file, named } = configFileOf(context)
  const { config } = await readConfig({ file, named, env: {}, flags: {} })
  const held = config.network === null ? null : parseJoin(config.network)
  if (held === null || !equal(held.network, told.network)) {
    const other = held === null ? 'names no network' : 'names another network'
    throw new OtaError('CONFIG_INVALID', `${file} ${other}`, {
      hint: 'give each network a home of its own with --home DIR, or remove that file'
    })
  }
  const missing = lackOf(config, { path: invite?.path ?? null, slot, told, held })
  if (missing === null) return
  throw new OtaError('CONFIG_INVALID', `${file} is there already, without ${missing}`, {
    hint: 'write that line into it, or remove the file and join again'
  })
}

interface Wanted {
  readonly path: string | null
  readonly slot: number | null
  readonly told: Join
  readonly held: Join
}

/** The line that a config lacks of what is asked for; a checkpoint is never given up for none. */
function lackOf(config: NodeConfig, { path, slot, told, held }: Wanted): string | null {
  if (path !== null && config.invite !== path) return `invite = ${JSON.stringify(path)}`
  if (slot !== null && config.slot !== slot) return `slot = ${slot}`
  const above = told.checkpoint?.version ?? 0
  const joinText = formatJoin(told.network, told.checkpoint)
  return above > (held.checkpoint?.version ?? 0) ? `network = "${joinText}"` : null
}

/** `ota-node join`: writes a home's initial configuration from a join string or an invite. */
import { resolve } from 'node:path'
import { equal, fromText, type Bytes } from '../../../base/bytes.ts'
import { isOtaError, OtaError } from '../../../base/errors.ts'
import type { Disk } from '../../../base/ports.ts'
import type { InviteFile } from '../../../records/signer-exchange.ts'
import { createHome } from '../../../host/sandbox/privileges/home-access.ts'
import { checkInvite } from '../../../trust/invites.ts'
import { formatJoin, parseJoin, type Join } from '../../../trust/join-string.ts'
import { toShortZ32 } from '../../../trust/z32.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import type { NodeConfig } from '../../../config/schema.ts'
import { resolveConfigFile, resolveHome } from '../paths.ts'
import { realDisk } from '../../../host/system/disk.ts'
import { joinOfInvite, readInvite } from '../../../publish/read-invite.ts'
import { readHomeNetwork } from '../../../offline/read-trust-state.ts'
import { readConfig } from '../../../config/read-config.ts'

interface JoinRequest {
  readonly requested: Join
  readonly invite: { readonly file: InviteFile; readonly path: string } | null
  readonly slot: number | null
}

export async function run(context: CommandContext): Promise<CommandResult> {
  const disk = realDisk()
  const request = await parseRequest(context, disk)
  const { file } = resolveConfigFile(context)
  const { network, checkpoint } = request.requested
  const joinText = formatJoin(network, checkpoint)
  const slot = request.slot
  const data = { network: joinText, config: file, invite: request.invite?.path ?? null, slot }
  const short = toShortZ32(network)
  await checkHomeNetwork(context, disk, network)
  const exists = (await disk.stat(file)) !== null
  if (exists) {
    await checkExistingConfig(context, request)
    context.out.result(
      'join',
      data,
      `joined ${short} already; start with: ${context.out.completeHints('ota-node run')}`
    )
    return { data }
  }
  if (context.dryRun) {
    context.out.result('join', data, `would write ${file}`)
    return { data }
  }
  const lines = [
    `network = "${joinText}"`,
    ...(request.invite === null ? [] : [`invite = ${JSON.stringify(request.invite.path)}`]),
    ...(slot === null ? [] : [`slot = ${slot}`])
  ]
  if (context.home !== null) await createHome(resolve(context.home))
  await disk.makeFolder(resolve(file, '..'))
  await disk.writeDurable(file, fromText(`${lines.join('\n')}\n`))
  context.out.result(
    'join',
    data,
    `joined ${short}; start with: ${context.out.completeHints('ota-node run')}`
  )
  return { data }
}

async function parseRequest(context: CommandContext, disk: Disk): Promise<JoinRequest> {
  const argument = context.args[0] ?? ''
  const inviteFlag = context.flags.text('invite')
  const isFile = (await disk.stat(resolve(argument)))?.type === 'file'
  if (isFile && inviteFlag !== null) {
    throw new OtaError('USAGE', 'an invite file is given twice', {
      hint: 'pass the file alone, or a join string and --invite FILE'
    })
  }
  const path = isFile ? resolve(argument) : inviteFlag === null ? null : resolve(inviteFlag)
  const slot = context.flags.count('slot', 0, 65_535)
  if (path === null) {
    if (slot === null) return { requested: parseJoinArgument(argument), invite: null, slot }
    throw new OtaError('USAGE', '--slot needs an invite', {
      hint: 'pass the invite file in place of the join string, or with --invite FILE'
    })
  }
  const file = await readInvite(disk, path)
  checkInvite(file, { slot, nowMs: Date.now() })
  const inviteJoin = joinOfInvite(file)
  const requested = isFile ? inviteJoin : parseJoin(argument)
  if (equal(requested.network, inviteJoin.network))
    return { requested, invite: { file, path }, slot }
  throw new OtaError(
    'WRONG_NETWORK',
    `${path} is an invite for network ${toShortZ32(inviteJoin.network)}`,
    {
      hint: `ask for an invite for network ${toShortZ32(requested.network)}`
    }
  )
}

/** The argument may also be a mistyped file name, so the error mentions both. */
function parseJoinArgument(argument: string): Join {
  try {
    return parseJoin(argument)
  } catch (cause) {
    if (!isOtaError(cause, 'USAGE')) throw cause
    throw new OtaError('USAGE', `"${argument}" is neither a file nor a join string`, {
      hint: 'ota-publish invite writes an invite; ota-publish join prints the join string',
      cause
    })
  }
}

/** A home that holds statements of one network cannot join another. */
async function checkHomeNetwork(
  context: CommandContext,
  disk: Disk,
  network: Bytes
): Promise<void> {
  const existing = await readHomeNetwork(disk, resolveHome(context))
  if (existing === null || equal(existing, network)) return
  throw new OtaError('CONFIG_INVALID', `this home belongs to network ${toShortZ32(existing)}`, {
    hint: 'use a separate home for each network: --home DIR'
  })
}

/** An existing configuration is never rewritten, so it must already match the request. */
async function checkExistingConfig(
  context: CommandContext,
  { requested, invite, slot }: JoinRequest
): Promise<void> {
  const { file, named } = resolveConfigFile(context)
  const { config } = await readConfig({ file, named, env: {}, flags: {} })
  const existing = config.network === null ? null : parseJoin(config.network)
  if (existing === null || !equal(existing.network, requested.network)) {
    const other = existing === null ? 'names no network' : 'names another network'
    throw new OtaError('CONFIG_INVALID', `${file} ${other}`, {
      hint: 'use a separate home for each network (--home DIR), or remove that file'
    })
  }
  const missing = findMissingLine(config, { path: invite?.path ?? null, slot, requested, existing })
  if (missing === null) return
  throw new OtaError('CONFIG_INVALID', `${file} already exists and lacks ${missing}`, {
    hint: 'add that line, or remove the file and join again'
  })
}

interface ExpectedSettings {
  readonly path: string | null
  readonly slot: number | null
  readonly requested: Join
  readonly existing: Join
}

/** Returns a requested line that the configuration lacks. An older checkpoint does not count. */
function findMissingLine(
  config: NodeConfig,
  { path, slot, requested, existing }: ExpectedSettings
): string | null {
  if (path !== null && config.invite !== path) return `invite = ${JSON.stringify(path)}`
  if (slot !== null && config.slot !== slot) return `slot = ${slot}`
  const requestedVersion = requested.checkpoint?.version ?? 0
  const joinText = formatJoin(requested.network, requested.checkpoint)
  return requestedVersion > (existing.checkpoint?.version ?? 0) ? `network = "${joinText}"` : null
}

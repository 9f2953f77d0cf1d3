/** `ota-node join`: writes a home's initial configuration from a join string or an invite. */
import { resolve } from 'node:path'
import { equal, fromText } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { createHome } from '../../../host/sandbox/privileges/home-access.ts'
import { checkInvite } from '../../../core/trust/invites.ts'
import { formatJoin, parseJoin, type Join } from '../../../core/trust/join-string.ts'
import { toShortZ32 } from '../../../core/trust/z32.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import type { NodeConfig } from '../../../host/config/schema.ts'
import { checkHomeAccepts, readJoinRequest, type JoinRequest } from '../join-request.ts'
import { resolveConfigFile, resolveHome } from '../paths.ts'
import { realDisk } from '../../../host/system/disk.ts'
import { readConfig } from '../../../host/config/read-config.ts'

export async function run(context: CommandContext): Promise<CommandResult> {
  const disk = realDisk()
  const slot = context.flags.count('slot', 0, 65_535)
  const inviteFlag = context.flags.text('invite')
  const request = await readJoinRequest(disk, context.args[0] ?? '', { inviteFlag, slot })
  if (request.invite !== null) checkInvite(request.invite.file, { slot, nowMs: Date.now() })
  const { file } = resolveConfigFile(context)
  const { network, checkpoint } = request.requested
  const joinText = formatJoin(network, checkpoint)
  const data = { network: joinText, config: file, invite: request.invite?.path ?? null, slot }
  const short = toShortZ32(network)
  await checkHomeAccepts({ disk, out: context.out }, resolveHome(context), request)
  const next = `start with: ${context.out.completeHints('ota-node run')}`
  if ((await disk.stat(file)) !== null) {
    await checkExistingConfig(context, request)
    return context.out.conclude('join', data, `already configured for network ${short}; ${next}`)
  }
  if (context.dryRun) return context.out.conclude('join', data, `would write ${file}`)
  const lines = [
    `network = "${joinText}"`,
    ...(request.invite === null ? [] : [`invite = ${JSON.stringify(request.invite.path)}`]),
    ...(slot === null ? [] : [`slot = ${slot}`])
  ]
  if (context.home !== null) await createHome(resolve(context.home))
  await disk.makeFolder(resolve(file, '..'))
  await disk.writeDurable(file, fromText(`${lines.join('\n')}\n`))
  return context.out.conclude('join', data, `saved the configuration for network ${short}; ${next}`)
}

/** An existing configuration is never rewritten, so it must already match the request. */
async function checkExistingConfig(context: CommandContext, request: JoinRequest): Promise<void> {
  const { file, named } = resolveConfigFile(context)
  const { config } = await readConfig({ file, named, env: {}, flags: {} })
  const existing = config.network === null ? null : parseJoin(config.network)
  if (existing === null || !equal(existing.network, request.requested.network)) {
    const other = existing === null ? 'names no network' : 'names another network'
    throw new OtaError('CONFIG_INVALID', `${file} ${other}`, {
      hint: 'use a separate home for each network (--home DIR), or remove that file'
    })
  }
  const missing = findMissingLine(config, request, existing)
  if (missing === null) return
  throw new OtaError('CONFIG_INVALID', `${file} already exists and lacks ${missing}`, {
    hint: 'add that line, or remove the file and join again'
  })
}

/** Returns a requested line that the configuration lacks. An older checkpoint does not count. */
function findMissingLine(
  config: NodeConfig,
  { requested, invite, slot }: JoinRequest,
  existing: Join
): string | null {
  if (invite && config.invite !== invite.path) return `invite = ${JSON.stringify(invite.path)}`
  if (slot !== null && config.slot !== slot) return `slot = ${slot}`
  const requestedVersion = requested.checkpoint?.version ?? 0
  const joinText = formatJoin(requested.network, requested.checkpoint)
  return requestedVersion > (existing.checkpoint?.version ?? 0) ? `network = "${joinText}"` : null
}

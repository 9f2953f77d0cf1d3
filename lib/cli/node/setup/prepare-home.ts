/**
 * The part of `setup` that changes a node's home folder: the configuration (with proxy settings), the app's
 * environment file, and joining the network with one slot (place) of an invite. `planHome` only checks.
 */

import { statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { equal, fromText, type Bytes } from '../../../core/base/bytes.ts'
import { isOtaError, OtaError } from '../../../core/base/errors.ts'
import { shellQuote } from '../../../core/base/shell.ts'
import { userFileBytesMax } from '../../../core/base/limits.ts'
import { noop } from '../../../core/base/noop.ts'
import type { Disk } from '../../../core/base/ports.ts'
import {
  ignoredProxyNote,
  portOf,
  proxyFor,
  readProxyVariable,
  type Environment
} from '../../../core/base/proxy-settings.ts'
import { parseUrl } from '../../../core/base/url-login.ts'
import { addressesOf, isTcpAddress } from '../../../core/records/authority/invite-addresses.ts'
import { checkInvite } from '../../../core/trust/invites.ts'
import { formatJoin } from '../../../core/trust/join-string.ts'
import { authorityPath } from '../../../daemon/context/dial-environment.ts'
import {
  readInviteAddresses,
  saveInviteAddresses
} from '../../../daemon/identity/invite-settings.ts'
import { readMembership } from '../../../daemon/identity/key-backup.ts'
import { openHomeIdentity, repairIdentity } from '../../../daemon/identity/open-identity.ts'
import { ensureUser } from '../../../daemon/systemd/service-manager.ts'
import { editToml } from '../../../host/config/edit-toml.ts'
import { parseEnvFile, type LineError } from '../../../host/config/env-file.ts'
import { isTable, readConfigFiles, type ConfigLayer } from '../../../host/config/layers.ts'
import { formatConfigError, readConfig } from '../../../host/config/read-config.ts'
import { createHome } from '../../../host/sandbox/privileges/home-access.ts'
import { realRandom } from '../../../host/system/random.ts'
import { readSlotKeys, writeSlotKeys } from '../../../net/replica/slot-keys.ts'
import { privateAuthorities } from '../../shared/private-authorities.ts'
import type { CommandContext } from '../../shared/program.ts'
import { describeEmptyFile } from '../emptied-env-file.ts'
import { flagsToLayer } from '../flag-settings.ts'
import { checkHomeAccepts, type JoinRequest } from '../join-request.ts'
import { resolveConfigFile, resolveHome } from '../paths.ts'

type Warn = (text: string) => void

/**
 * The settings for these peers and mirrors, since systemd passes on no variables. Empty unless an
 * address needs a proxy. Throws `CONFIG_INVALID` for a bad variable that a TCP peer needs.
 */
export function proxySettings(
  addresses: readonly string[],
  env: Environment,
  warn: Warn = noop
): { readonly proxy?: string; readonly noProxy?: string | undefined } {
  const routes = addresses.flatMap((address) => routeOf(address, env, warn) ?? [])
  const proxy = routes.find((route) => route.proxy !== null)?.proxy ?? null
  if (proxy === null) return {}
  const other = routes.find((route) => route.proxy !== null && route.proxy.href !== proxy.href)
  if (other !== undefined)
    warn(`a service has one proxy, so ${other.url.host} is also reached through ${proxy.host}`)
  // The saved proxy applies to every scheme, also to one for which the shell has none.
  const NO_PROXY = readProxyVariable(env, 'NO_PROXY')
  const direct = routes
    .filter(({ url, proxy: own }) => !own && proxyFor(url, { ALL_PROXY: proxy.href, NO_PROXY }))
    .map(({ url }) => `${url.hostname}:${portOf(url)}`)
  const noProxy = [NO_PROXY, ...new Set(direct)].filter((entry) => entry !== '').join(',')
  return { proxy: proxy.href, noProxy: noProxy || undefined }
}

/** Null for a UDP peer or a folder. */
function routeOf(
  address: string,
  env: Environment,
  warn: Warn
): { readonly url: URL; readonly proxy: URL | null } | null {
  const isPeer = isTcpAddress(address)
  const url = parseUrl(isPeer ? address.replace(/^tcp/, 'https') : address)
  if (url === null || !/^(?:tcp|https?):\/\//i.test(address)) return null
  const note = ignoredProxyNote(url, env)
  if (note !== '') warn(`${url.host} is reached directly${note}`)
  try {
    return { url, proxy: proxyFor(url, env) }
  } catch (error) {
    if (isPeer || !isOtaError(error)) throw error
    warn(`${error.message}, so it is not saved for the mirror ${url.host}`)
    return { url, proxy: null }
  }
}

const envFileName = 'app.env'
const envBackupName = 'app.env.previous'

/** Checked changes to a home. */
export interface HomePlan {
  readonly home: string
  readonly file: string
  /** The new text of the configuration file. */
  readonly text: string
  readonly env: Bytes | null
  /** The variables that an empty file replaces, perhaps by accident. */
  readonly envBackup?: Bytes | null
  /** The certificates of private authorities. Null keeps those in the home. */
  readonly authorities?: Bytes | null
  /** A user to create. */
  readonly user: string | null
  readonly invite: JoinRequest['invite']
  readonly slot: number | null
  readonly allowActivate?: readonly string[]
}

/** Checks the request against the home and changes nothing. `user` applies unless one is set. */
export async function planHome(
  context: CommandContext,
  disk: Disk,
  { request, user }: { readonly request: JoinRequest | null; readonly user: string | null }
): Promise<HomePlan> {
  const { flags, out } = context
  const [home, { file }] = [resolveHome(context), resolveConfigFile(context)]
  const keepsInvite = request !== null && (await checkHomeAccepts({ disk, out }, home, request))
  const invite = keepsInvite ? null : (request?.invite ?? null)
  const env = await readEnv(context, disk)
  const layer = flagsToLayer(flags)
  const app = isTable(layer['app']) ? layer['app'] : {}
  const settings: ConfigLayer = {
    ...layer,
    network: request
      ? formatJoin(request.requested.network, request.requested.checkpoint)
      : undefined,
    invite: invite !== null && isLastingFile(invite.path) ? invite.path : undefined
  }
  // The file that is being replaced need not be valid.
  const checked = { ...settings, app: { ...app, envFile: env === null ? undefined : null } }
  const { config } = await readConfig({ file, named: false, env: {}, flags: checked })
  if (config.network === null && config.invite === null) {
    throw new OtaError('USAGE', `no network is configured in ${file}`, {
      hint: 'pass an invite file: ota-node setup INVITE'
    })
  }
  const own = (await readMembership(disk, home))?.certificate
  if (request === null && flags.has('slot') && own !== undefined && own.slot !== config.slot) {
    throw new OtaError('USAGE', `this node has slot ${own.slot}`, {
      hint: 'to change it, stop the service and run: ota-node reset-identity --invite FILE --slot N'
    })
  }
  if (invite !== null && own === undefined) {
    checkInvite(invite.file, { slot: config.slot, nowMs: Date.now() })
  }
  const newUser = config.app.user === null ? user : null
  const envFile = env === null ? undefined : join(dirname(file) === home ? '' : home, envFileName)
  const invited =
    invite === null ? await readInviteAddresses(disk, home) : addressesOf(invite.file.invite)
  const { self, mirrors } = config
  const peers = [...config.swarm.peers, ...(invited?.peers ?? []), ...self.peers]
  const addresses = [...peers, ...mirrors.urls, ...self.mirrors]
  const warn = (warning: string): void => out.warn(warning)
  const proxy = proxySettings(addresses, context.terminal.env, warn)
  const swarm = { ...(isTable(layer['swarm']) ? layer['swarm'] : {}), ...proxy }
  const changes = { ...settings, swarm, app: { ...app, envFile, user: newUser ?? undefined } }
  const { sources } = await readConfigFiles(file, false)
  const text = editToml(sources.find(({ origin }) => origin === file)?.text ?? '', changes, file)
  // A home restored on a new machine names a user that does not exist yet.
  const isOwnUser = config.app.user?.startsWith('upswell-') === true
  return {
    home,
    file,
    text,
    env,
    envBackup: env === null ? null : await checkEmptyEnv(context, disk, env),
    authorities: await privateAuthorities(context.terminal.env, warn),
    user: isOwnUser ? config.app.user : newUser,
    invite,
    slot: config.slot,
    allowActivate: config.app.allowActivate
  }
}

/** Writes only what differs. Returns a function that puts the previous settings back, if any did. */
export async function prepareHome(
  disk: Disk,
  plan: HomePlan
): Promise<(() => Promise<void>) | null> {
  const { home, file } = plan
  if (plan.user !== null) await ensureUser(plan.user)
  await createHome(home)
  await disk.makeFolder(dirname(file))
  const previous = new Map<string, Bytes | null>()
  const files = [
    [join(home, envBackupName), plan.envBackup ?? null],
    [join(home, envFileName), plan.env],
    [authorityPath(home), plan.authorities ?? null],
    [file, fromText(plan.text)]
  ] as const
  for (const [path, bytes] of files) {
    const existing = await disk.read(path)
    if (bytes === null || (existing !== null && equal(existing, bytes))) continue
    previous.set(path, existing)
    await disk.writeDurable(path, bytes)
  }
  await enrol(disk, plan)
  if (previous.size === 0) return null
  return async () => {
    for (const [path, bytes] of [...previous].toReversed())
      await (bytes === null ? disk.remove(path) : disk.writeDurable(path, bytes))
  }
}

/** The invite's secret is used here and not stored. */
async function enrol(disk: Disk, { home, file, invite, slot }: HomePlan): Promise<void> {
  if (invite === null) return
  const { config } = await readConfig({ file, named: false, env: {}, flags: {} })
  await repairIdentity(disk, noop, home, config)
  const ports = { disk, random: realRandom(), nowMs: Date.now() }
  await disk.makeFolder(join(home, 'daemon'), 0o700)
  const { keyring } = await openHomeIdentity(ports, home, { invite: invite.file, slot })
  const folder = join(home, 'daemon', 'keys')
  const stored = await readSlotKeys(disk, folder)
  // The daemon needs all of the slot's keys once, to get those of its new channel.
  const hasMoved = stored !== null && 'channel' in stored && stored.channel !== config.channel
  if (hasMoved && keyring.slotKeys !== null) await writeSlotKeys(disk, folder, keyring.slotKeys)
  await saveInviteAddresses(disk, home, invite.file)
}

/** Whether the settings have changed since the start of the process that wrote `run/NAME`. */
export async function isOutOfDate(plan: HomePlan, name: string): Promise<boolean> {
  const { file, home } = plan
  const { config, origins } = await readConfig({ file, named: false, env: {}, flags: {} })
  const { envFile } = config.app
  const env = envFile === null ? [] : [resolve(dirname(file), envFile)]
  const startedMs = modifiedMs(join(home, 'run', name))
  const all = [file, `${file}.d`, ...origins.values(), ...env]
  return all.some((path) => modifiedMs(path) > startedMs)
}

export function modifiedMs(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0
}

/** False for a pipe or standard input, which cannot be read again. */
export function isLastingFile(path: string): boolean {
  const isFile = statSync(path, { throwIfNoEntry: false })?.isFile() ?? true
  return isFile && !/^\/(?:dev\/(?:fd\/|stdin$)|proc\/)/.test(path)
}

async function readEnv({ flags, out }: CommandContext, disk: Disk): Promise<Bytes | null> {
  const path = flags.text('env-file')
  if (path === null) return null
  const bytes = await disk.read(resolve(path), userFileBytesMax)
  if (bytes === null) throw new OtaError('USAGE', `there is no file ${resolve(path)}`)
  if (bytes.length === 0 && statSync(path).isFIFO()) {
    throw new OtaError('USAGE', `nothing was written to ${path}, so the environment is unchanged`, {
      hint: 'check the command that writes it; to remove all variables, pass /dev/null'
    })
  }
  const { errors, ambiguities } = parseEnvFile(bytes)
  const format = (found: LineError): string =>
    formatConfigError({ key: '', origin: path, ...found })
  for (const ambiguity of ambiguities) out.warn(format(ambiguity))
  if (errors[0] !== undefined) throw new OtaError('CONFIG_INVALID', format(errors[0]))
  return bytes
}

/** Warns if `bytes` has no variables and the home's file has some. Returns that file to keep it. */
async function checkEmptyEnv(
  context: CommandContext,
  disk: Disk,
  bytes: Bytes
): Promise<Bytes | null> {
  if (Object.keys(parseEnvFile(bytes).env).length > 0) return null
  const [home, path] = [resolveHome(context), resolve(context.flags.text('env-file') ?? '')]
  const previous = await disk.read(join(home, envFileName))
  const lost = previous === null ? [] : Object.keys(parseEnvFile(previous).env)
  if (lost.length === 0) return null
  const isIntended = path === '/dev/null'
  const remedy = isIntended
    ? ''
    : `; to undo this, pass --env-file ${shellQuote(join(home, envBackupName))}`
  context.out.warn(describeEmptyFile(path, lost) + remedy)
  return isIntended ? null : previous
}

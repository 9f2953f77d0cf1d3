/** Decides which service a `setup` command is about. */
import { createHash } from 'node:crypto'
import { basename, extname, join } from 'node:path'
import { OtaError } from '../../../core/base/errors.ts'
import type { InstalledService } from '../../../daemon/systemd/installed-services.ts'
import { serviceName } from '../../../daemon/systemd/unit-files.ts'

const homesFolder = '/var/lib/upswell'
const userNameMax = 32

export interface ExistingService extends InstalledService {
  /** The network's id. Null if unknown. */
  readonly network: string | null
  readonly channel: string
}

/** What the command line says; null where it is silent. */
export interface ServiceRequest {
  readonly service: string | null
  readonly home: string | null
  /** The path of the invite, also if it no longer exists. */
  readonly invite: string | null
  readonly network: string | null
  readonly channel: string | null
  readonly isSeeder?: boolean
}

/** Returns the named service, else the one of this network and channel, else a new one. */
export function chooseService(
  request: ServiceRequest,
  existing: readonly ExistingService[]
): InstalledService {
  const name = request.service ?? defaultName(request)
  const found = findExisting(request, existing) ?? existing.find((one) => one.name === name)
  if (found === undefined) {
    return { name, home: request.home ?? join(homesFolder, name), config: null }
  }
  if (request.service !== null && found.name !== request.service) {
    throw new OtaError('USAGE', `${found.home} is the home of the service ${found.name}`, {
      hint: 'omit --service, or give the new service a home of its own'
    })
  }
  const isOtherNetwork =
    request.network !== null && found.network !== null && found.network !== request.network
  if (!isOtherNetwork && (request.home ?? found.home) === found.home) return found
  const conflict = isOtherNetwork ? 'follows another network' : `has the home ${found.home}`
  throw new OtaError('USAGE', `the service ${found.name} exists and ${conflict}`, {
    hint: 'name the new one with --service NAME'
  })
}

function findExisting(
  { service, home, network, channel }: ServiceRequest,
  existing: readonly ExistingService[]
): ExistingService | undefined {
  if (home !== null) return existing.find((one) => one.home === home)
  if (service !== null) return undefined
  if (network === null) {
    const candidates = existing.filter((one) => one.channel === (channel ?? one.channel))
    return candidates.length === 1 ? candidates[0] : undefined
  }
  return existing.find((one) => one.network === network && one.channel === (channel ?? 'stable'))
}

function defaultName({ home, invite, channel, isSeeder }: ServiceRequest): string {
  if (home !== null) return serviceName(basename(home)) || 'app'
  const stem = (invite !== null && serviceName(basename(invite, extname(invite)))) || 'app'
  if (isSeeder === true) return `${stem.slice(0, 31)}-seeder`
  return channel === null || channel === 'stable' ? stem : `${stem.slice(0, 31)}-${channel}`
}

/** A valid user name that no other service gets. */
export function userName(service: string): string {
  const name = `upswell-${service}`
  const plain = name.toLowerCase().replaceAll('.', '-')
  if (plain === name && name.length <= userNameMax) return name
  const suffix = createHash('sha256').update(service).digest('hex').slice(0, 6)
  return `${plain.slice(0, userNameMax - suffix.length - 1)}-${suffix}`
}

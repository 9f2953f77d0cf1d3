/** Suggests an `ota.json` from the configuration of an image. */
import { posix } from 'node:path'
import { assert } from '../../core/base/assert.ts'
import { fromText } from '../../core/base/bytes.ts'
import type { ImageConfig } from '../../core/records/image/types.ts'
import { decodeOtaJson } from '../../core/records/ota-json/decode.ts'
import { defaultClass } from '../../core/records/ota-json/editor-forms.ts'
import { toImageConfig, type ConfigDocument } from './documents.ts'
import type { SelectedImage } from './select.ts'
import { appName, formatOtaJson, type SuggestedOtaJson } from '../suggest/suggest-ota-json.ts'
import { publicAssetsNote } from '../suggest/assets.ts'
import { escapeText } from '../../core/base/format-text.ts'
import { orNull } from '../../core/base/errors.ts'

const httpPorts = new Set([80, 3000, 4000, 4567, 5000, 8000, 8008, 8080, 8081, 8888, 9292])
const tlsPorts = new Set([443, 8443])
const maxListen = 16
const nanosecondsPerSecond = 1e9

/** The command, user and environment stay in the image, so that a new Dockerfile needs no edit here. */
export function suggestForImage(
  { name, builds }: SelectedImage,
  fileName: string
): SuggestedOtaJson {
  const document = (builds.get('linux-x64') ?? [...builds.values()][0])?.config
  assert(document !== undefined, 'an image has a build')
  const config = toImageConfig(document)
  const { volumes } = config
  const ports = tcpPorts(document)
  const isHttp = ports.every((port) => httpPorts.has(port))
  const listen = ports.map((port, index) => ({
    name: index > 0 ? `port-${port}` : httpPorts.has(port) ? 'http' : 'main',
    default: `127.0.0.1:${port}`,
    containerPort: port
  }))
  const hasCommand = config.entrypoint.length + config.cmd.length > 0
  const hasAssets = isRails(config) && isHttp && ports.length > 0
  const fields = (health: object): object => ({
    ota: 1,
    name: appName(/([^/]+):[^/]*$/.exec(name)?.[1] ?? null, fileName, ''),
    image: { isolated: true, ...(volumes.length > 0 && { volumes }) },
    ...(!hasCommand && { start: ['/PROGRAM'] }),
    // Two versions must not write to one volume at the same time.
    ...(ports.length > 0 && {
      listen,
      handover: { ...defaultClass(volumes.length > 0), proxy: isHttp ? 'hold' : 'bytes' }
    }),
    ...(hasAssets && { assets: { '/assets': posix.join('/', config.workdir, 'public/assets') } }),
    ...health,
    state: { class: 'external' }
  })
  const health = healthFields(document, config, listen[0]?.name === 'http')
  const withHealth = fromText(formatOtaJson(fields(health)))
  const fits = orNull(() => decodeOtaJson(withHealth), 'BAD_TREE') !== null
  const otherPorts = document.config.ExposedPorts.filter((text) => !ports.includes(tcpPort(text)))
  const notes = [
    ...notesOf(config, ports),
    'To let it reach a port of the server, such as a database at host.docker.internal:5432, list the port in "image.hostPorts".',
    otherPorts.length > 0 &&
      `Nodes publish only TCP ports, at most ${maxListen}: nothing reaches ${escapeText(otherPorts.join(', '))}.`,
    hasAssets && publicAssetsNote,
    !fits &&
      'Its HEALTHCHECK does not fit in ota.json: move it to a script, and name that in "health".'
  ].filter((note) => note !== false)
  return {
    text: formatOtaJson(fields(fits ? health : {})),
    isComplete: hasCommand,
    isData: false,
    notes
  }
}

function isWeb(port: number): boolean {
  return httpPorts.has(port) || tlsPorts.has(port)
}

function tcpPort(text: string): number {
  return Number(/^(\d+)(?:\/tcp)?$/i.exec(text)?.[1] ?? 0)
}

/** Plain HTTP first, since the first port is probed. */
function tcpPorts({ config }: ConfigDocument): readonly number[] {
  const ports = config.ExposedPorts.map(tcpPort)
  return [...new Set(ports)]
    .filter((port) => port > 0 && port <= 65_535)
    .toSorted((a, b) => Number(httpPorts.has(b)) - Number(httpPorts.has(a)) || a - b)
    .slice(0, maxListen)
}

function healthFields(
  { config: { Healthcheck } }: ConfigDocument,
  config: ImageConfig,
  isHttp: boolean
): object {
  const [form, ...words] = Healthcheck.Test
  if (form === 'CMD' || form === 'CMD-SHELL') {
    const probe = { command: form === 'CMD' ? words : ['/bin/sh', '-c', words.join(' ')] }
    return withTiming(probe, Healthcheck)
  }
  // Its front server accepts connections before the app is ready, and may redirect to HTTPS.
  const probe = { http: 'http:/up', headers: { 'X-Forwarded-Proto': 'https' } }
  return isHttp && isRails(config) ? { health: { probe } } : {}
}

/** Docker's defaults apply, except that an image which sets no pace is probed as often as any app. */
function withTiming(probe: object, check: ConfigDocument['config']['Healthcheck']): object {
  const { Interval, Timeout, StartPeriod, Retries } = check
  const [interval, timeout] = [Interval, Timeout].map(
    (time) => time / nanosecondsPerSecond || 30
  ) as [number, number]
  const retries = Retries || 3
  const hasPace = Interval > 0 || Retries > 0
  const start =
    StartPeriod / nanosecondsPerSecond +
    Math.max(60, hasPace ? retries * (interval + timeout) : 2 * timeout)
  const pace = { interval: withinLimits(interval), badFor: withinLimits((retries - 1) * interval) }
  return {
    health: { probe, timeout: withinLimits(timeout), ...(hasPace && pace) },
    ...(start > 60 && { startTimeout: withinLimits(Math.ceil(start)) })
  }
}

function withinLimits(seconds: number): number {
  return Math.min(3_600, Math.max(0.1, seconds))
}

function isRails({ entrypoint, cmd }: ImageConfig): boolean {
  return [...entrypoint, ...cmd].some((word) => /(?:^|[ /])rails(?: |$)/.test(word))
}

function notesOf(config: ImageConfig, ports: readonly number[]): readonly string[] {
  const argv = [...config.entrypoint, ...config.cmd]
  const [web, local] = [ports.filter(isWeb), ports.filter((port) => !isWeb(port))]
  const example = isRails(config) ? ', such as /rails/storage,' : ''
  return [
    argv.length === 0
      ? 'The image has no command: set "start".'
      : `It runs ${JSON.stringify(argv)} as ${config.user || 'root'}. "start" and "image.user" change that.`,
    ports.length === 0 &&
      'It exposes no TCP port. If it has one, add "listen" with "containerPort", or nodes only check that it stays up.',
    web.length > 0 &&
      `Only the node itself can reach port ${web.join(', ')}. For a load balancer or direct access, change its address in "listen" to 0.0.0.0.`,
    local.length > 0 &&
      `Only the node itself can reach port ${local.join(', ')}. Require a password before you change that to 0.0.0.0.`,
    config.volumes.length === 0 &&
      `Each start begins with the image's files. To keep a folder${example} list it in "image.volumes".`
  ].filter((note) => note !== false)
}

/** Builds and reads the run spec of an image release: the record of how to start it on this machine. */
import { join } from 'node:path'
import { OtaError } from '../../../../core/base/errors.ts'
import { decodeImageMetadata, imageMetadataFile } from '../../../../core/records/image/metadata.ts'
import { imageSettings } from '../../../../core/records/image/settings.ts'
import { containerPaths, type ImageConfig } from '../../../../core/records/image/types.ts'
import * as json from '../../../../core/records/json-format.ts'
import { isReservedMount } from '../../../../core/records/ota-json/image-section.ts'
import { pathExpander } from '../../spec/environment.ts'
import type { Site } from '../../spec/installation.ts'
import { withArguments } from '../../spec/local-arguments.ts'
import type { ProcessSpec, RunSpec } from '../../spec/runspec-format.ts'
import { mergeRunSpec, type Candidate, type LocalApp, readSignedFile } from '../../spec/runspec.ts'
import type { OtaJson } from '../../../../core/records/ota-json/types.ts'
import type { Isolation } from '../../../../core/records/image/isolation.ts'
import { hostNames } from '../../../../core/base/container-addresses.ts'

export const runnerName = 'container'

const strings = json.array(json.string)
const mountFormat = json.struct({
  source: json.string,
  destination: json.string,
  isWritable: json.boolean
})

export const isolationFormat: json.Format<Isolation> = json.struct({
  hostPorts: json.array(json.number),
  capabilities: strings,
  devices: strings,
  mounts: json.array(mountFormat),
  shmBytes: json.number
})
const settingsFormat = json.struct({
  argv: strings,
  /** The image's own variables, which those of the run spec override. */
  env: json.record(json.string),
  /** Fixed ports by listen name. With them, the container has a network of its own. */
  ports: json.optional(json.record(json.number)),
  user: json.string,
  workdir: json.string,
  volumes: strings,
  stopSignal: json.string,
  isolation: json.optional(isolationFormat)
})

type ContainerSettings = json.Infer<typeof settingsFormat>

/** What an older daemon or launcher would try to run on the host. Its error shows the name. */
const placeholderArgv = ['/container-images-need-upswell-0.7.0']

/** Fills in placeholders such as `{state}` with paths inside the container. */
export const expandPaths = pathExpander({
  tree: containerPaths.tree,
  state: containerPaths.state,
  config: containerPaths.config,
  tmp: containerPaths.tmp,
  params: containerPaths.params
})

export async function createContainerSpec(
  candidate: Candidate,
  local: LocalApp,
  site: Site
): Promise<RunSpec> {
  const config = await readImageConfig(site, candidate.release)
  const start = local.command ?? candidate.ota.start
  const ota = { ...candidate.ota, start: start.map(expandPaths) }
  const { argv: command, env, user, workdir, volumes, stopSignal } = imageSettings(ota, config)
  const spec = mergeRunSpec({ ...candidate, volumes }, local)
  // Without `start`, the operator's arguments follow the image's own command.
  const argv = withArguments(command, spec.args?.map(expandPaths) ?? [])
  if (argv.length === 0) {
    throw new OtaError('BAD_TREE', 'the image has no command, and ota.json has no "start"')
  }
  const reserved = volumes.find(isReservedMount)
  if (reserved !== undefined) throw new OtaError('BAD_TREE', `${reserved} cannot be a volume`)
  const image = { argv, env, user, workdir, volumes, stopSignal }
  const settings: ContainerSettings = { ...image, ...networkSettings(ota, spec, local) }
  const onHost = (settings.isolation?.hostPorts ?? []).flatMap((port) =>
    hostNames.map((name) => `tcp:${name}:${port}`)
  )
  return {
    ...spec,
    argv: placeholderArgv,
    expect: [...new Set([...spec.expect, ...onHost])],
    // The starter translates it.
    signal: 'SIGTERM',
    runner: runnerName,
    runnerSettings: settingsFormat.toJson(settings),
    ...(spec.processes && {
      processes: spec.processes.map((one) => containerProcess(one, ota, config, settings))
    })
  }
}

/** A worker or scheduled job gets a container of its own. Only an isolated one needs a network too. */
function containerProcess(
  spec: ProcessSpec,
  ota: OtaJson,
  config: ImageConfig,
  shared: ContainerSettings
): ProcessSpec {
  const own = ota.processes?.find(({ name }) => name === spec.name)
  const { ports: _ports, ...common } = shared
  const settings = {
    ...common,
    ...(shared.isolation && { ports: {} }),
    argv: imageSettings({ ...ota, start: spec.argv.map(expandPaths) }, config).argv,
    user: own?.user ?? shared.user,
    stopSignal: own?.stop.signal ?? shared.stopSignal
  }
  const runnerSettings = settingsFormat.toJson(settings)
  return { ...spec, argv: placeholderArgv, signal: 'SIGTERM', runnerSettings }
}

function networkSettings(
  { listen, image }: OtaJson,
  { proxy }: RunSpec,
  { hostPorts = [] }: LocalApp
): Pick<ContainerSettings, 'ports' | 'isolation'> {
  const fixed = proxy
    ? listen.map(({ name, port, containerPort = port }) => [name, containerPort] as const)
    : []
  const ports = Object.fromEntries(fixed)
  if (!image?.isolation) return listen[0]?.containerPort === undefined ? {} : { ports }
  const open = [...new Set([...image.isolation.hostPorts, ...hostPorts])]
  return { ports, isolation: { ...image.isolation, hostPorts: open } }
}

export function settingsOf({ runnerSettings, release }: RunSpec): ContainerSettings {
  const text = JSON.stringify(runnerSettings ?? null)
  return json.parse(settingsFormat, text, `the run spec of ${release}`)
}

async function readImageConfig({ disk, home }: Site, release: string): Promise<ImageConfig> {
  const bytes = await readSignedFile(disk, join(home.tree(release), imageMetadataFile))
  if (bytes === null) throw new OtaError('BAD_TREE', `the release has no ${imageMetadataFile}`)
  return decodeImageMetadata(bytes).config
}

/** Starts a folder's app as a node would, in a temporary home, and tries its checks. */
import { spawnSync } from 'node:child_process'
import { existsSync, rmSync } from 'node:fs'
import { mkdtemp, realpath } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { copyTree } from '../../core/artifact/copy-tree.ts'
import { encodeManifest } from '../../core/artifact/manifest.ts'
import { viewInput } from '../../core/artifact/input-view.ts'
import { OtaError } from '../../core/base/errors.ts'
import { VERSION } from '../../core/base/package-version.ts'
import { isDataRelease } from '../../core/records/ota-json/data-release.ts'
import { mainProcess } from '../../core/records/ota-json/process-names.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import { unpackInput } from '../../host/builder/unpack-input.ts'
import { missingForContainers } from '../../host/container/check.ts'
import { runtimeFolder } from '../../host/container/job.ts'
import { runners } from '../../host/deploy/runners/registry.ts'
import { ScratchNode } from '../../host/deploy/scratch-node.ts'
import { mergeRunSpec, noLocalApp, type LocalApp } from '../../host/deploy/spec/runspec.ts'
import { splitAddress } from '../../host/launcher/sockets/listening.ts'
import { appNodeVersion } from '../../host/sandbox/jail/app-node.ts'
import { batchDisk } from '../../host/system/batch-disk.ts'
import { realDisk } from '../../host/system/disk.ts'
import { errnoOf } from '../../host/system/system-errors.ts'
import type { Operation, PublisherContext } from '../context.ts'
import { stageImage } from '../image/input.ts'
import { openContext } from '../open-context.ts'
import { commandWarnings } from '../pack/command-warnings.ts'
import { readOtaJson } from '../pack/pack.ts'
import { thisPlatform } from '../pack/platform.ts'
import { scanFolder, type ScannedFolder } from './pack.ts'
import { checkResult, tryChecks, type TriedCheck } from './try-checks.ts'

interface TryRequest extends Pick<LocalApp, 'env' | 'listen'> {
  /** A folder, an archive or an image, as the user named it. */
  readonly input: string
  readonly exclude: readonly string[]
  readonly patienceMs: number
  readonly onScanned: (scanned: ScannedFolder) => void
  readonly onResult: (result: TriedCheck) => void
  /** Receives each line that the app prints. */
  readonly onOutput: (line: string) => void
}

const hangUpExit = 129

function onHangUp(): never {
  process.exit(hangUpExit)
}

/** Reads neither the publisher's home nor its keys, and removes all that it writes. */
export async function tryRelease(operation: Operation, request: TryRequest): Promise<void> {
  const root = await realpath(await mkdtemp(join(tmpdir(), 'upswell-try-')))
  let node: ScratchNode | null = null
  // A second interrupt, or a closed terminal, ends this process without waiting for anything.
  const cleanUp = (): void => {
    node?.kill()
    const home = node?.deployer.home.path
    if (home && existsSync(home)) rmSync(runtimeFolder(home), { recursive: true, force: true })
    removeNow(root)
  }
  process.once('exit', cleanUp).once('SIGHUP', onHangUp)
  try {
    const publisher = openContext(join(root, 'publish'), {})
    const scanned = await scanInput(operation, publisher, request)
    const { otaJson } = scanned
    const local = {
      ...noLocalApp,
      env: request.env,
      listen: request.listen,
      processes: [mainProcess]
    }
    request.onScanned(scanned)
    if (operation.dryRun) return
    const taken = await takenAddresses(otaJson, local)
    for (const result of taken) request.onResult(result)
    if (taken.length > 0) return
    node = await createNode(operation, publisher, {
      ...request,
      scanned,
      local,
      home: join(root, 'node')
    })
    operation.out.progress('starting', otaJson.name)
    const trial = { ...request, node, otaJson, clock: publisher.clock, signal: operation.signal }
    for await (const result of tryChecks(trial)) if (!trial.signal.aborted) request.onResult(result)
    for (const warning of node.deployer.warningsOf(node.release)) operation.out.warn(warning)
  } finally {
    await node?.close()
    process.off('exit', cleanUp).off('SIGHUP', onHangUp)
    cleanUp()
  }
}

async function scanInput(
  operation: Operation,
  publisher: PublisherContext,
  { input, exclude, listen }: TryRequest
): Promise<ScannedFolder> {
  const changes = exclude.length > 0 ? ['--exclude'] : []
  const trees = await stageImage(operation, publisher, { input, platform: thisPlatform(), changes })
  const folder =
    trees?.[0]?.folder ?? (await unpackInput(publisher.disk, resolve(input), publisher.paths.laid))
  if ((await publisher.disk.stat(folder)) === null)
    throw new OtaError('USAGE', `there is no folder "${input}"`)
  const otaJson = await readOtaJson(publisher, folder)
  if (isDataRelease(otaJson)) {
    throw new OtaError('USAGE', 'only a program can be tried, and this is a data release', {
      hint: 'release it to a channel that has one test node'
    })
  }
  const missing = otaJson.image === undefined ? null : await missingForContainers()
  if (missing !== null) {
    throw new OtaError('HOST_UNSUPPORTED', `this machine cannot try the image: ${missing.text}`, {
      hint: 'try it as root on Linux, with runc installed, or release it to a channel that has one test node'
    })
  }
  const unknown = Object.keys(listen).find(
    (name) => !otaJson.listen.some((one) => one.name === name)
  )
  if (unknown !== undefined)
    throw new OtaError('USAGE', `--listen: ota.json has no listen entry "${unknown}"`)
  for (const warning of commandWarnings(otaJson)) operation.out.warn(warning)
  const listing = { ...operation, listsOnly: true }
  return await scanFolder(listing, publisher, { folder, platform: null, exclude })
}

interface NodeSetup extends Pick<TryRequest, 'onOutput'> {
  readonly scanned: ScannedFolder
  readonly local: LocalApp
  readonly home: string
}

async function createNode(
  { out }: Operation,
  { disk, clock }: PublisherContext,
  { scanned, local, home, onOutput }: NodeSetup
): Promise<ScratchNode> {
  const { folder, artifact } = scanned.file
  // The copy is temporary, so it is never flushed.
  const view = await viewInput(batchDisk(), folder, scanned.exclude)
  const { platform, arch } = process
  await disk.makeFolder(home, 0o700)
  const { manifest } = scanned.pack
  const node: ScratchNode = new ScratchNode({
    clock,
    disk: realDisk(),
    treeDisk: disk,
    log: (event, facts) => out.detail(`${event} ${JSON.stringify(facts ?? {})}`),
    home,
    runners,
    local: () => local,
    facts: { platform, arch, node: appNodeVersion(), daemon: VERSION },
    artifact,
    copyTo: async (into) => {
      await copyTree(view.disk, folder, { artifact, into, manifest })
      // No file is noted as intact, so the start reads them all back.
      const manifestBytes = encodeManifest(manifest)
      node.deployer.noteVerified({ folder: into, manifestBytes, intact: new Map() })
    },
    onOutput: (_slot, bytes) => {
      for (const line of Buffer.from(bytes).toString().trimEnd().split('\n')) onOutput(line)
    }
  })
  return node
}

/** Another copy of the app would answer the checks in place of this one. */
async function takenAddresses(ota: OtaJson, local: LocalApp): Promise<readonly TriedCheck[]> {
  const results: TriedCheck[] = []
  for (const { name, address } of mergeRunSpec({ release: '', ota }, local).listen) {
    const errno = await new Promise<string | null>((done) => {
      const server = createServer().once('error', (error) => done(errnoOf(error)))
      server.listen(splitAddress(address), () => server.close(() => done(null)))
    })
    const remedy = `stop what listens there, or pass --listen ${name}=tcp:127.0.0.1:PORT`
    if (errno === 'EADDRINUSE')
      results.push(checkResult('start', false, `${address} is in use; ${remedy}`))
  }
  return results
}

/** Release folders are read-only. `rm` takes a quarter of the time of `rmSync`, which can retry. */
function removeNow(root: string): void {
  spawnSync('chmod', ['-R', 'u+rwX', root])
  spawnSync('rm', ['-rf', root])
  rmSync(root, { recursive: true, force: true, maxRetries: 5 })
}

import { realDisk } from '../../../host/system/disk.ts'
import { inspectMachine } from '../../../daemon/doctor/inspect-machine.ts'
import { diagnoseMachine } from '../../../daemon/doctor/machine-checks.ts'
import { checkJailedNode } from '../../../daemon/doctor/sandbox-check.ts'
import { SourceBuilder } from '../../../host/builder/source-builder.ts'
import { isOtaError } from '../../../core/base/errors.ts'
import { callDaemon } from '../../../net/control/client.ts'
import type { CommandContext } from '../../shared/program.ts'
import { envFileWarnings } from '../../../host/config/env-file.ts'
import { dropInWarnings } from '../../../host/config/layers.ts'
import { formatConfigError, validateConfig } from '../../../host/config/read-config.ts'
import { resolveConfigFile, controlSocket, resolveHome } from '../paths.ts'
import type { NodeStatus } from '../../../daemon/status/node-status.ts'
import { readHomeAuthority } from '../../../net/offline/read-trust-state.ts'
import { checkDht } from '../../../daemon/doctor/dht-check.ts'
import { diagnoseNetwork } from '../../../daemon/doctor/network-checks.ts'
import { withInviteSettings } from '../../../daemon/invite-settings.ts'
import { finding, type Finding } from '../../../host/deploy/diagnostics/finding.ts'

/** Checks the configuration, the machine, the home and the network. */
export async function runChecks(context: CommandContext): Promise<readonly Finding[]> {
  const home = resolveHome(context)
  const disk = realDisk()
  const { file, named } = resolveConfigFile(context)
  const { loaded, errors } = await validateConfig({
    file,
    named,
    env: context.terminal.env,
    flags: {}
  })
  const configFindings = errors.map((error) =>
    finding(
      'config',
      'fail',
      formatConfigError(error),
      'fix that line, then run: ota-node config check'
    )
  )
  if (loaded === null) return configFindings
  const config = await withInviteSettings(home, loaded, { save: false })
  const configOk = finding('config', 'ok', 'the configuration is valid')
  if ((await disk.stat(home)) === null) {
    const text = `there is no home at ${home}`
    return [configOk, finding('home', 'fail', text, 'run: ota-node setup INVITE')]
  }
  const { user } = config.app
  const { shadow, phoneHome } = config.policy
  const facts = await inspectMachine(disk, home)
  const { jail } = facts.capabilities
  const jailed = jail === null ? [] : [await checkJailedNode(jail, shadow)]
  const machine = diagnoseMachine(facts, { user, shadow, phoneHome })
  const builds = config.policy.build ? [await checkBuildTools()] : []
  const { status, feeds } = await queryDaemon(context)
  const trustState = (await readHomeAuthority(disk, home))?.trustState ?? null
  const network = diagnoseNetwork({
    nowMs: Date.now(),
    status,
    feeds,
    trustState,
    config
  })
  const ignored = (await dropInWarnings(file)).map((text) =>
    finding('config', 'warn', text, 'rename or remove the file')
  )
  const envFile = [
    ...(await envFileWarnings(file, config.app.envFile)),
    ...(loaded.warnings ?? []).map(formatConfigError)
  ].map((text) => finding('config', 'warn', text))
  const dht = [status && checkDht(status)].filter((found) => found !== null)
  return [configOk, ...ignored, ...envFile, ...machine, ...jailed, ...builds, ...network, ...dht]
}

/** Checks that this machine can build from source, as `[policy] build` requires. */
async function checkBuildTools(): Promise<Finding> {
  try {
    await new SourceBuilder(realDisk()).check()
    return finding('build', 'ok', 'releases that include their source are built on this machine')
  } catch (error) {
    if (!isOtaError(error, 'CANNOT_BUILD')) throw error
    const next = 'install git and bubblewrap, or allow user namespaces'
    return finding('build', 'fail', `[policy] build is not possible: ${error.message}`, next)
  }
}

interface DaemonReport {
  readonly status: NodeStatus | null
  readonly feeds: readonly { readonly key: string; readonly state: string }[]
}

/** Returns a null status if no daemon is running. */
async function queryDaemon(context: CommandContext): Promise<DaemonReport> {
  const socket = await controlSocket(context)
  try {
    const status = await callDaemon(socket, { method: 'GET', path: '/status' })
    const trust = await callDaemon(socket, { method: 'GET', path: '/trust' })
    // These routes return a `NodeStatus` and a `TrustDump`.
    const { feeds } = trust as Pick<DaemonReport, 'feeds'>
    return { status: status as NodeStatus, feeds }
  } catch (error) {
    if (isOtaError(error, 'NO_PEERS')) return { status: null, feeds: [] }
    throw error
  }
}

import { realDisk } from '../../../host/system/disk.ts'
import { inspectMachine } from '../../../daemon/doctor/inspect-machine.ts'
import { checkZoneData, diagnoseMachine } from '../../../daemon/doctor/machine-checks.ts'
import { checkJailedNode } from '../../../daemon/doctor/sandbox-check.ts'
import { SourceBuilder } from '../../../host/builder/source-builder.ts'
import { isOtaError, orNull, attempt } from '../../../core/base/errors.ts'
import type { CommandContext } from '../../shared/program.ts'
import { envFileWarnings } from '../../../host/config/env-file.ts'
import { dropInWarnings } from '../../../host/config/layers.ts'
import { formatConfigError, validateConfig } from '../../../host/config/read-config.ts'
import { emptiedEnvFileWarnings } from '../emptied-env-file.ts'
import { resolveConfigFile, resolveHome, askDaemon } from '../paths.ts'
import type { NodeStatus } from '../../../daemon/status/node-status.ts'
import { readHomeAuthority } from '../../../net/offline/read-trust-state.ts'
import { isPrivate } from '../../../core/records/authority/privacy.ts'
import { checkDht, diagnoseNetwork } from '../../../daemon/doctor/network-checks.ts'
import { withInviteSettings } from '../../../daemon/identity/invite-settings.ts'
import { finding, type Finding } from '../../../host/deploy/diagnostics/finding.ts'

/** Checks the configuration, the machine, the home and the network. */
export async function runChecks(context: CommandContext): Promise<readonly Finding[]> {
  const home = resolveHome(context)
  const disk = realDisk()
  const { file, named } = resolveConfigFile(context)
  const { env } = context.terminal
  const { loaded, errors } = await validateConfig({ file, named, env, flags: {} })
  if (loaded === null) {
    const remedy = 'fix that line, then run: ota-node config check'
    return errors.map((error) => finding('config', 'fail', formatConfigError(error), remedy))
  }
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
  const machine = [
    ...diagnoseMachine(facts, { user, shadow, phoneHome }),
    ...(await checkZoneData(disk, env['TZDIR']))
  ]
  const builds = config.policy.build ? [await checkBuildTools()] : []
  const report = await orNull(() => queryDaemon(context))
  const { status = null, feeds = [] } = report ?? {}
  const trustState = (await readHomeAuthority(disk, home))?.trustState ?? null
  const network = diagnoseNetwork({ nowMs: Date.now(), status, feeds, trustState, config })
  const ignored = (await dropInWarnings(file)).map((text) =>
    finding('config', 'warn', text, 'rename or remove the file')
  )
  const envFile = [
    ...(await envFileWarnings(file, config.app.envFile)),
    ...(await emptiedEnvFileWarnings(home, loaded)),
    ...(loaded.warnings ?? []).map(formatConfigError)
  ].map((text) => finding('config', 'warn', text))
  const dht = [status && checkDht(status)].filter((found) => found !== null)
  const all = [
    configOk,
    ...ignored,
    ...envFile,
    ...machine,
    ...jailed,
    ...builds,
    ...network,
    ...dht
  ]
  const trust = trustState?.trust?.body
  const isPublic = trust !== undefined && !isPrivate(trust)
  return all.map(({ forOperator, ...found }) =>
    isPublic && forOperator !== undefined ? { ...found, next: forOperator } : found
  )
}

/** Checks that this machine can build from source, as `[policy] build` requires. */
async function checkBuildTools(): Promise<Finding> {
  const error = await attempt(() => new SourceBuilder(realDisk()).check(), 'CANNOT_BUILD')
  if (!isOtaError(error))
    return finding('build', 'ok', 'releases that include their source are built on this machine')
  const next = 'install git and bubblewrap, or allow user namespaces'
  return finding('build', 'fail', `[policy] build is not possible: ${error.message}`, next)
}

async function queryDaemon(context: CommandContext) {
  const status = await askDaemon<NodeStatus>(context, '/status')
  const { feeds } = await askDaemon<{ feeds: { key: string; state: string }[] }>(context, '/trust')
  return { status, feeds }
}

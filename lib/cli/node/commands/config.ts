/** `ota-node config show` and `config check`. */
import { withoutLogin } from '../../../core/records/mirror-location.ts'
import { attempt, isOtaError } from '../../../core/base/errors.ts'
import { findUser } from '../../../host/sandbox/privileges/app-user.ts'
import { formatDuration } from '../../../core/base/quantities.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { emptiedEnvFileWarnings } from '../emptied-env-file.ts'
import { resolveConfigFile, resolveHome } from '../paths.ts'
import { envFileWarnings } from '../../../host/config/env-file.ts'
import { dropInWarnings } from '../../../host/config/layers.ts'
import {
  type LoadedConfig,
  formatConfigError,
  validateConfig,
  originOf,
  readConfig
} from '../../../host/config/read-config.ts'
import type { NodeConfig } from '../../../host/config/schema.ts'
import { windowText } from '../../../host/config/value-schemas.ts'
import { escapeText, pluralize } from '../../../core/base/format-text.ts'
import { noop } from '../../../core/base/noop.ts'
import { VariablesStore } from '../../../host/deploy/home/variables-store.ts'
import { realDisk } from '../../../host/system/disk.ts'

const durations = new Set([
  'app.startTimeout',
  'app.stopTimeout',
  'app.drain',
  'app.linger',
  'app.healthInterval',
  'policy.minAge',
  'policy.jitter',
  'hooks.timeout'
])

export async function show(context: CommandContext): Promise<CommandResult> {
  const { file, named } = resolveConfigFile(context)
  for (const warning of await dropInWarnings(file)) context.out.warn(warning)
  const inputs = { file, named, env: context.terminal.env, flags: {} }
  const loaded = await readConfig(inputs)
  const { config: values, origins } = loaded
  for (const [key, value] of flatten(maskEnv(values))) {
    const origin = originOf(key, origins) ?? 'default'
    const text =
      key === 'policy.windows'
        ? `[${values.policy.windows.map(windowText).join(', ')}]`
        : JSON.stringify(value, key === 'swarm.proxy' ? redactProxy : redactCredentials)
    const isDuration = durations.has(key) && typeof value === 'number'
    const line = `${key} = ${text}${isDuration ? ` = ${formatDuration(value)}` : ''}  (${origin})`
    context.out.result('config', { key, value: text, origin }, line)
  }
  await showVariables(context, loaded)
  return { data: {} }
}

/** One line for each of the operator's and the channel's variables, with the source that wins. */
async function showVariables(
  context: CommandContext,
  { config, origins, envFile }: LoadedConfig
): Promise<void> {
  const { channel } = config
  const store = await VariablesStore.open({
    disk: realDisk(),
    log: noop,
    home: resolveHome(context),
    channel
  })
  const shared = store.memory?.working.variables.map(({ name }) => name) ?? []
  const inline = originOf('app.env', origins)?.replace(`, ${envFile?.path}`, '') ?? 'configuration'
  for (const name of [...new Set([...shared, ...Object.keys(config.app.env)])].toSorted()) {
    const isOwn = Object.hasOwn(config.app.env, name)
    const own = envFile?.names.includes(name) === true ? envFile.path : inline
    const origin = isOwn ? own : `ota-publish env, channel ${channel}`
    const overrides = isOwn && shared.includes(name)
    const line = `variable ${escapeText(name)}  (${origin}${overrides ? ", overrides the channel's" : ''})`
    context.out.result('variable', { name, origin, overrides }, line)
  }
}

/** Any variable may be a secret, so only the names are shown. */
function maskEnv(config: NodeConfig): NodeConfig {
  const env = Object.fromEntries(Object.keys(config.app.env).map((name) => [name, '***']))
  return { ...config, app: { ...config.app, env } }
}

/** Strips credentials from URLs, because this output is often shared. */
function redactCredentials(_: string, value: unknown): unknown {
  return typeof value === 'string' ? withoutLogin(value) : value
}

/** A proxy may lack a scheme, and its password may contain a slash. */
function redactProxy(_: string, value: unknown): unknown {
  return typeof value === 'string' ? value.replace(/^([a-z\d]+:\/\/)?.*@/i, '$1') : value
}

export async function check(context: CommandContext): Promise<CommandResult> {
  const { file, named } = resolveConfigFile(context)
  for (const warning of await dropInWarnings(file)) context.out.warn(warning)
  const { env } = context.terminal
  const { loaded, errors } = await validateConfig({ file, named, env, flags: {}, strict: true })
  const envFile = loaded?.config.app.envFile ?? null
  for (const warning of await envFileWarnings(file, envFile)) context.out.warn(warning)
  for (const warning of loaded?.warnings ?? []) context.out.warn(formatConfigError(warning))
  const emptied = loaded === null ? [] : await emptiedEnvFileWarnings(resolveHome(context), loaded)
  for (const warning of emptied) context.out.warn(warning)
  const user = loaded?.config.app.user ?? null
  const found = user === null ? null : await attempt(() => findUser(user))
  if (isOtaError(found)) context.out.warn(`${found.message}, so the node would not start`)
  for (const error of errors) context.out.result('fault', { ...error }, formatConfigError(error))
  if (errors.length === 0) {
    const isEmpty = loaded?.origins.size === 0
    const text = isEmpty ? `nothing is configured in ${file}` : 'the configuration is valid'
    context.out.result('config', { file }, text)
    return { data: { faults: 0 } }
  }
  const count = pluralize(errors.length, 'error')
  return { data: { faults: errors.length }, code: 'CONFIG_INVALID', message: `${count} in ${file}` }
}

function flatten(values: object, path = ''): (readonly [string, unknown])[] {
  return Object.entries(values).flatMap(([key, value]: [string, unknown]) => {
    const isTable = typeof value === 'object' && value !== null && !Array.isArray(value)
    const shouldExpand = isTable && key !== 'env'
    return shouldExpand ? flatten(value, `${path}${key}.`) : [[`${path}${key}`, value] as const]
  })
}

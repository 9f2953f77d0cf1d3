import { withoutLogin } from '../../../records/mirror-place.ts'
import { formatDuration } from '../../frame/units.ts'
import type { Context, Outcome } from '../../frame/program.ts'
import { configFileOf } from '../home.ts'
import { dropInWarnings } from './layers.ts'
import { faultText, judgeConfig, originOf, readConfig, type Fault } from './read.ts'
import type { NodeConfig } from './schema.ts'
import { windowText } from './values.ts'

/** `ota-node config show`. */
export async function show(context: Context): Promise<Outcome> {
  const { file, named } = configFileOf(context)
  for (const warning of await dropInWarnings(file)) context.out.warn(warning)
  const from = { file, named, env: context.terminal.env, flags: {} }
  const { config: values, origins } = await readConfig(from)
  for (const [key, value] of flat(masked(values))) {
    const origin = originOf(key, origins) ?? 'default'
    const text = key === 'policy.windows' ? windowsText(values) : JSON.stringify(value, shown)
    const said = isDuration(key) && typeof value === 'number' ? ` = ${formatDuration(value)}` : ''
    context.out.result(
      'config',
      { key, value: text, origin },
      `${key} = ${text}${said}  (${origin})`
    )
  }
  return { data: {} }
}

/** Any variable may be a secret, so only the names are shown. */
function masked(config: NodeConfig): NodeConfig {
  const env = Object.fromEntries(Object.keys(config.app.env).map((name) => [name, '***']))
  return { ...config, app: { ...config.app, env } }
}

/** People show each other what this prints: a password in an address stays out of it. */
function shown(_: string, value: unknown): unknown {
  return typeof value === 'string' ? withoutLogin(value) : value
}

function windowsText({ policy }: NodeConfig): string {
  return `[${policy.windows.map(windowText).join(', ')}]`
}

/** `ota-node config check`. */
export async function check(context: Context): Promise<Outcome> {
  const { file, named } = configFileOf(context)
  for (const warning of await dropInWarnings(file)) context.out.warn(warning)
  const { found, faults } = await judgeConfig({ file, named, env: context.terminal.env, flags: {} })
  for (const fault of faults) tell(context, fault)
  if (faults.length === 0) {
    const isEmpty = found?.origins.size === 0
    const text = isEmpty ? `nothing is configured in ${file}` : 'the configuration is sound'
    context.out.result('config', { file }, text)
    return { data: { faults: 0 } }
  }
  const count = faults.length === 1 ? 'one fault' : `${faults.length} faults`
  return { data: { faults: faults.length }, code: 'CONFIG_INVALID', message: `${count} in ${file}` }
}

function tell({ out }: Context, fault: Fault): void {
  out.result('fault', { ...fault }, faultText(fault))
}

const durations = new Set([
  'app.startTimeout',
  'app.drain',
  'app.linger',
  'app.healthInterval',
  'policy.jitter',
  'hooks.timeout'
])

function isDuration(key: string): boolean {
  return durations.has(key)
}

function flat(values: object, path = ''): (readonly [string, unknown])[] {
  return Object.entries(values).flatMap(([key, value]: [string, unknown]) => {
    const isTable = typeof value === 'object' && value !== null && !Array.isArray(value)
    const isOpen = isTable && key !== 'env'
    return isOpen ? flat(value, `${path}${key}.`) : [[`${path}${key}`, value] as const]
  })
}

import type { Argv, OtaJson } from './types.ts'
import { metricCommands } from './metrics-section.ts'
import type { Probe } from './probes.ts'

export interface HookCommand {
  readonly name: string
  readonly run: Argv
}

/** The commands besides `start` that nodes will run. */
export function hookCommands(otaJson: OtaJson): readonly HookCommand[] {
  const { migrate, check, shadow, health, state, responsibility, validate } = otaJson
  const { processes = [] } = otaJson
  const hooks: (readonly [string, Argv | null])[] = [
    ...processes.map(({ name, start }) => [`process ${name}`, start] as const),
    ...processes.map(
      (one) => [`process ${one.name} health`, commandOf(one.health?.probe)] as const
    ),
    ['validate', validate?.run ?? null],
    ['activate', otaJson.activate?.run ?? null],
    ['release', otaJson.release?.run ?? null],
    ['verify', otaJson.verify?.run ?? null],
    ['verify peer address', otaJson.peerTest?.address ?? null],
    ['verify peer', otaJson.peerTest?.run ?? null],
    ...metricCommands(otaJson.metrics).map(({ name, run }) => [`metric ${name}`, run] as const),
    ['migrate', migrate?.run ?? null],
    ['migrate down', migrate?.down ?? null],
    ['snapshot', typeof state.snapshot === 'string' ? null : state.snapshot],
    ['check', check?.run ?? null],
    ['shadow probe', shadow.probe],
    ['health', commandOf(health.probe)],
    ['responsibility', responsibility.tag === 'command' ? responsibility.run : null]
  ]
  return hooks.flatMap(([name, run]) => (run === null ? [] : [{ name, run }]))
}

/** The commands in which a node fills in placeholders. */
export function commandsWithPlaceholders(ota: OtaJson): readonly Argv[] {
  const literal = ['validate', 'migrate', 'migrate down', 'snapshot', 'check', 'responsibility']
  const hooks = hookCommands(ota).filter(({ name }) => !literal.includes(name))
  return [ota.start, ...hooks.map(({ run }) => run)]
}

/** The values of all variables that the release sets. */
export function envValues({ env, processes = [] }: OtaJson): readonly string[] {
  return [env, ...processes.map((one) => one.env)].flatMap((one) => [...one.values()])
}

function commandOf(probe: Probe | undefined): Argv | null {
  return probe !== undefined && 'run' in probe ? probe.run : null
}

/** Settings that follow from a node's configuration: those for its app, and whether the daemon updates itself. */
import type { LocalApp } from '../deploy/spec/runspec.ts'
import type { NodeConfig } from './schema.ts'

/**
 * The operator's settings for the app. `rest` is the command after `--`, which wins. `origins` has
 * the keys that were set explicitly: a default never overrides the release.
 */
export function localApp(
  config: NodeConfig,
  rest: readonly string[] | null,
  origins: ReadonlyMap<string, string>
): LocalApp {
  const { app, limits, policy, hooks } = config
  const { memory, pids, nofile, disk } = limits
  const { dialect, idle, idleWhileFailing, before, beforeWhen, after, timeout: timeoutMs } = hooks
  const final = hooks.finally && { finally: hooks.finally }
  const listen = app.listen.map((text) => {
    const separator = text.indexOf('=')
    return [text.slice(0, separator), text.slice(separator + 1).replace(/^tcp:/, '')] as const
  })
  return {
    command: rest ?? app.command,
    ...(app.args.length > 0 && { args: app.args }),
    env: app.env,
    ...(app.literalEnv && { literalEnv: app.literalEnv }),
    ...(app.umask !== null && { umask: Number.parseInt(app.umask, 8) }),
    ...(app.allowActivate.length > 0 && { allowActivate: app.allowActivate }),
    ...(app.processes.length > 0 && { processes: app.processes }),
    ...(app.hostPorts.length > 0 && { hostPorts: app.hostPorts }),
    listen: Object.fromEntries(listen),
    handover: app.handover,
    startTimeoutMs: app.startTimeout,
    ...(app.stopTimeout !== null && { stopTimeoutMs: app.stopTimeout }),
    drainMaxMs: app.drain,
    lingerMs: app.linger,
    probes: app.health,
    healthIntervalMs: app.healthInterval,
    limits: { memory, pids, nofile, disk },
    shadow: origins.has('policy.shadow') ? policy.shadow : null,
    phoneHome: origins.has('policy.phoneHome') ? policy.phoneHome : null,
    strike: policy.strike,
    migrations: policy.migrations,
    hooks: { dialect, idle, idleWhileFailing, before, beforeWhen, after, timeoutMs, ...final }
  }
}

/** Whether `[self]` configures a network from which the daemon updates itself. */
export function hasSelfUpdate({ self }: Pick<NodeConfig, 'self'>): boolean {
  return self.network !== null || self.invite !== null
}

/** Generates the unit that keeps `ota-publish dashboard` running, and the file with its secrets. */
import { restrictionLines, type Restriction } from './restricted-service.ts'
import type { UnitFile } from './unit-files.ts'
import { quoteArg, quotePath } from './unit-syntax.ts'

export interface MonitorOptions {
  /** The instance name in `ota-monitor@NAME.service`. */
  readonly name: string
  /** The command that runs `ota-publish`, and the arguments that follow it. */
  readonly program: readonly string[]
  readonly args: readonly string[]
  /** It must be outside the home: the variables also apply to a command that runs as root. */
  readonly envFile: string
  readonly restriction: Restriction
}

export function monitorUnit(options: MonitorOptions): UnitFile {
  const { name, program, args, envFile, restriction } = options
  const lines = [
    '# Written by `ota-publish dashboard --install`. Changes belong into a drop-in:',
    `# systemctl edit ota-monitor@${name}`,
    '[Unit]',
    `Description=Upswell monitor ${name}`,
    'Wants=network-online.target',
    'After=network-online.target',
    `RequiresMountsFor=${quotePath(restriction.home)}`,
    // Removing the package leaves the unit.
    `ConditionPathExists=${program.at(-1)?.replaceAll('%', '%%')}`,
    'StartLimitIntervalSec=0',
    '',
    '[Service]',
    'Type=exec',
    `ExecStart=${[...program, ...args].map(quoteArg).join(' ')}`,
    `EnvironmentFile=${envFile}`,
    'Restart=always',
    'RestartSec=5',
    'SuccessExitStatus=130 143',
    'UMask=0077',
    `SyslogIdentifier=ota-monitor@${name}`,
    ...restrictionLines(restriction),
    '',
    '[Install]',
    'WantedBy=multi-user.target'
  ]
  return { file: `ota-monitor@${name}.service`, text: `${lines.join('\n')}\n` }
}

/** The text for `EnvironmentFile`. */
export function environmentText(env: Readonly<Record<string, string | undefined>>): string {
  return Object.entries(env)
    .flatMap(([name, value]) =>
      value ? [`${name}="${value.replaceAll(/["\\`$]/g, '\\$&')}"\n`] : []
    )
    .join('')
}

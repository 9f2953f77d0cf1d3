/** `ota-node quit`, which must not be undone by systemd. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { OtaError } from '../../../core/base/errors.ts'
import { serviceOf, systemctl, unitsOf } from '../../../daemon/systemd/service-manager.ts'
import { runningPid } from '../../../host/launcher/process/pid-files.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { resolveHome } from '../paths.ts'
import { sendCommand } from './control.ts'

const pollMs = 100

export async function quit(context: CommandContext): Promise<CommandResult> {
  const { flags, out, signal } = context
  const run = join(resolveHome(context), 'run')
  const launcher = runningPid(run, 'launcher.pid')
  const name = launcher === null ? null : await serviceOf(launcher)
  const unit = `ota-node@${name}`
  if (name !== null && flags.has('keep-app')) {
    throw new OtaError('HELD', `systemd stops the app together with ${unit}`, {
      hint: `to replace only the daemon, run: systemctl reload ${unit}`
    })
  }
  if (context.dryRun) return { message: 'would ask the daemon to quit' }
  if (name !== null) {
    await systemctl(['stop', ...(await unitsOf(name))], signal)
    const message = `stopped ${unit} until the next boot, or: systemctl start ${unit}`
    const data = { pid: null, message }
    return out.conclude('quit', data, message)
  }
  const environment = await readFile(`/proc/${launcher}/environ`, 'utf8').catch(() => '')
  if (environment.split('\0').includes(`SYSTEMD_EXEC_PID=${launcher}`))
    out.warn('systemd may start this node again; to prevent that, stop its unit with systemctl')
  const args = flags.has('keep-app') ? { 'keep-app': 'yes' } : {}
  const result = await sendCommand(context, 'quit', args)
  // A hook must not wait for the node that waits for it, and process 1 takes this command with it.
  if (context.terminal.env['OTA_OP'] !== undefined || launcher === 1) return result
  return { ...result, ...(await awaitExit(context, run)) }
}

/** The launcher exits after the app. Until then, a second copy of the app must not start. */
async function awaitExit(context: CommandContext, run: string): Promise<CommandResult | null> {
  const endMs = performance.now() + (context.timeoutMs ?? Infinity)
  while (runningPid(run, 'launcher.pid') !== null) {
    if (performance.now() >= endMs)
      return {
        code: 'TIMEOUT',
        message: 'the app has not exited yet, and the node goes on stopping it'
      }
    await sleep(pollMs, undefined, { signal: context.signal })
  }
  return null
}

/** Runs a release's auxiliary commands in its folder, with the app's user and environment. */
import { portExpander } from '../../../launcher/ports.ts'
import type { CommandResult } from '../../../system/run-bounded.ts'
import type { Argv } from '../../../../core/records/ota-json/types.ts'
import type { CommandBounds, RunningApp } from '../../runner/runner.ts'
import { pathExpander, probeEnvironment, spawnOrder } from '../../spec/environment.ts'
import type { Installation } from '../../spec/installation.ts'

export async function execBesideApp(
  { home, spec, gen, paths, ports }: RunningApp,
  argv: Argv,
  { isLiteral = false, ...bounds }: CommandBounds
): Promise<CommandResult> {
  const order = spawnOrder(spec, gen, paths)
  const env = probeEnvironment(order.env, spec.listen, ports)
  const command = isLiteral
    ? argv
    : argv.map(pathExpander(paths)).map(portExpander(order.ports, ports))
  return await home.commands.run(command, { ...bounds, cwd: order.cwd, env })
}

export async function runOnItsOwn(
  { home, spec, gen, paths }: Installation,
  argv: Argv,
  { isLiteral = false, ...bounds }: CommandBounds
): Promise<CommandResult> {
  const { cwd, env } = spawnOrder(spec, gen, paths)
  const command = isLiteral ? argv : argv.map(pathExpander(paths))
  return await home.commands.run(command, { ...bounds, cwd, env, umask: spec.umask })
}

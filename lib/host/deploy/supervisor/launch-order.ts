/** Builds an order: the request that tells the launcher how to start a release's processes. */
import { mainProcess } from '../../../core/records/ota-json/process-names.ts'
import type { SlotName } from '../../../core/cutover/state.ts'
import type { ProbedPorts, ProcessOrder, SpawnOrder } from '../../launcher/types.ts'
import type { Program } from '../runner/runner.ts'
import { environment, spawnOrder } from '../spec/environment.ts'
import type { Installation } from '../spec/installation.ts'
import { idleArgv, isSelected, selectedProcesses, specOfProcess } from '../spec/processes.ts'
import type { ProcessSpec, RunSpec } from '../spec/runspec-format.ts'
import { toLoopback } from './app-process.ts'
import { probedAddresses } from './other-instances.ts'

/** The order for a plain process, which a runner can then rewrite. */
export function launchOrder({ spec, gen, paths }: Installation, mode: 'live' | 'wait'): SpawnOrder {
  const { level, watchdogMs, limits, hold, passes, listen, trustedProxies } = spec
  const sockets = passes ? listen.map(({ name, spares }) => ({ name, spares })) : []
  const pass = { level, mode, sockets, watchdogMs }
  const own = spec.proxy || passes ? [] : listen.map(({ address }) => address)
  const order = { ...spawnOrder(spec, gen, paths), hold, pass, limits, trustedProxies }
  return own.length === 0 ? order : { ...order, ownAddresses: own }
}

/** Lets the runner rewrite the order of the main process, and adds those of the further ones. */
export async function completeOrder(
  program: Pick<Program, 'spawnOrder'>,
  app: Installation,
  order: SpawnOrder,
  slot: SlotName
): Promise<SpawnOrder> {
  const { spec, gen, paths } = app
  const { release, cwd } = order
  const idle = { release, gen, cwd, argv: idleArgv, env: environment(paths, spec), ports: [] }
  const main: SpawnOrder = isSelected(spec, mainProcess)
    ? await program.spawnOrder(app, order, slot)
    : { ...idle, signal: 'SIGTERM' }
  const probed = probedPorts(spec, main)
  const processOrder = async (own: ProcessSpec): Promise<ProcessOrder> => {
    const { name, count, servers, schedule, stopTimeoutMs: graceMs, limits } = own
    const alone = { ...app, spec: specOfProcess(spec, own) }
    const plain = { ...spawnOrder(alone.spec, gen, paths), limits }
    const runs = schedule !== null ? 'scheduled' : servers === 'one' ? 'elected' : 'always'
    const overlaps = runs === 'always' && spec.handover === 'overlap' && own.hasOwnFiles !== true
    return {
      name,
      count,
      runs,
      overlaps,
      graceMs,
      ...(own.timeoutMs && { timeoutMs: own.timeoutMs }),
      ...(probed !== null && runs !== 'scheduled' && { probed }),
      run: await program.spawnOrder(alone, plain, slot)
    }
  }
  const processes = await Promise.all(selectedProcesses(spec).map(processOrder))
  return processes.length === 0 ? main : { ...main, processes }
}

/** Null unless the app is exclusive, and is probed on a port of the host that it opens itself. */
function probedPorts(spec: RunSpec, main: SpawnOrder): ProbedPorts | null {
  if (spec.handover === 'overlap' || main.containerPorts !== undefined) return null
  const listen = spec.listen.map(({ name, address }) => [name, toLoopback(address)] as const)
  const addresses = [...probedAddresses(spec, Object.fromEntries(listen)).values()]
  return addresses.length === 0 ? null : { addresses, startTimeoutMs: spec.startTimeoutMs }
}

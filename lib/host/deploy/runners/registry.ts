/** Lists the runners, one for each kind of release. No other file outside a runner's folder may import it. */
import { RunnerSet } from '../runner/runner-set.ts'
import { containerRunner } from './container/container-runner.ts'
import { dataRunner, type DataStatus } from './data/data-runner.ts'
import { processRunner } from './process/process-runner.ts'

/** The process runner accepts every release, so it comes last. */
export const runners = new RunnerSet([containerRunner, dataRunner, processRunner])

/** The fields that runners add to the node's status. */
export type RunnerStatus = DataStatus

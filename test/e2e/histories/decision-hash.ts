/** Hashes every decision of every node, to show that a change of the code changes none. */
import { createHash } from 'node:crypto'
import * as json from '../../../lib/core/records/json-format.ts'
import { rolloutMemoryFormat } from '../../../lib/core/rollout/state/memory-format.ts'
import { Participant } from '../../../lib/net/replica/participant.ts'

function plain(_: string, value: unknown): unknown {
  return value instanceof Uint8Array ? Buffer.from(value).toString('hex') : value
}

/**
 * Returns a function that gives the hash of the decisions since its last call, and of `trace`. It
 * patches a class, so only a program of its own may use it.
 */
export function hashDecisions(): (trace: readonly string[]) => string {
  let hash = createHash('sha256')
  // oxlint-disable-next-line typescript/unbound-method
  const { step } = Participant.prototype
  Participant.prototype.step = function (input) {
    const result = step.call(this, input)
    const { memory, act, untilMs, live, halted, completed, evidence, about, view } = result.decision
    if (memory !== input.memory) hash.update(json.stringify(rolloutMemoryFormat, memory))
    // Values without their names, so that fields can be renamed.
    const parts = [act, untilMs, live, halted, completed, evidence, about, view]
    hash.update(JSON.stringify(parts, plain).replaceAll(/"\w+":/g, ''))
    return result
  }
  return (trace) => {
    const digest = hash.update(trace.join('\n')).digest('hex').slice(0, 16)
    hash = createHash('sha256')
    return digest
  }
}

/** Hashes every decision of every node, to show that a change of the code changes none. */
import { createHash } from 'node:crypto'
import * as json from '../../../lib/core/records/json-format.ts'
import { rolloutMemoryFormat } from '../../../lib/core/rollout/state/memory-format.ts'
import { Participant } from '../../../lib/net/replica/participant.ts'
import { Process } from '../../support/histories/network.ts'

function plain(_: string, value: unknown): unknown {
  return value instanceof Uint8Array ? Buffer.from(value).toString('hex') : value
}

/**
 * Returns a function that gives the hash of the decisions and signed records since its last call,
 * and of `trace`. It patches classes, so only a program of its own may use it.
 */
export function hashDecisions(): (trace: readonly string[]) => string {
  let hash = createHash('sha256')
  // oxlint-disable-next-line typescript/unbound-method
  const { step } = Participant.prototype
  Participant.prototype.step = function (input) {
    const result = step.call(this, input)
    const { memory, act, untilMs, live, halted, completed, evidence, about, view } = result.decision
    if (memory !== input.memory) hash.update(json.stringify(rolloutMemoryFormat, memory))
    // No sentence counts, so that the views can be reworded. Nor do the names of fields.
    const parts = [act, untilMs, live, halted, completed, evidence, about, view.phase, view.stage]
    hash.update(JSON.stringify(parts, plain).replaceAll(/"\w+":/g, ''))
    return result
  }
  // oxlint-disable-next-line typescript/unbound-method
  const { publish } = Process.prototype
  // What a node decides about a change of variables shows in its reports and in the trace.
  Process.prototype.publish = function (wire) {
    hash.update(`${this.host.name} ${this.clock.steadyMs()}`).update(wire)
    return publish.call(this, wire)
  }
  return (trace) => {
    const digest = hash.update(trace.join('\n')).digest('hex').slice(0, 16)
    hash = createHash('sha256')
    return digest
  }
}

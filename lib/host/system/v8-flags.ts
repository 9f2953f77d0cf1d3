import { setFlagsFromString } from 'node:v8'

/**
 * Makes V8 optimise only long-running code, at ten times its default threshold. A daemon mostly
 * waits, and an eighth of the cost of a 20 MB fetch went into compiling code that was barely reused.
 */
export function compileLess(): void {
  // Node 21 replaced the flag, and V8 prints an error for one it does not know.
  const isNode20 = process.versions.node.startsWith('20.')
  setFlagsFromString(
    isNode20 ? '--interrupt-budget=700000' : '--invocation-count-for-turbofan=30000'
  )
}

import { setFlagsFromString } from 'node:v8'

/** Ten times V8's default threshold for optimising a function. */
const interruptBudget = 700_000

/**
 * Makes V8 optimise only long-running code. A daemon mostly waits, and an eighth of the cost of a
 * 20 MB fetch went into compiling code that was barely reused.
 */
export function compileLess(): void {
  setFlagsFromString(`--interrupt-budget=${interruptBudget}`)
}

import { setFlagsFromString } from 'node:v8'

/**
 * Makes V8 optimise only long-running code, at ten times its default threshold. A daemon mostly
 * waits, and an eighth of the cost of a 20 MB fetch went into compiling code that was barely reused.
 */
export function compileLess(): void {
  setFlagsFromString('--invocation-count-for-turbofan=30000')
}

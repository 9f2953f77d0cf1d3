/**
 * Keeps SIGUSR1 from opening Node's debugger, in which any local user could run code. Log rotation
 * sends that signal to every process of a service. Only the entry points of our own processes call
 * this. Their children start with the default handling, and other listeners still get the signal.
 */
export function ignoreDebugSignal(): void {
  process.on('SIGUSR1', () => undefined)
}

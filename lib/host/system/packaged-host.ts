/** Recognises the hosts whose executable starts an app instead of running a script. */

export function isElectron(): boolean {
  return 'electron' in process.versions
}

/** Whether this is a Node single executable application, or one made by pkg. */
export function isSingleExecutable(): boolean {
  return 'pkg' in process.versions || process.getBuiltinModule('node:sea').isSea()
}

/** Recognises the hosts whose executable is not a plain Node. */

export function isElectron(): boolean {
  return 'electron' in process.versions
}

export function isBare(): boolean {
  return 'bare' in process.versions
}

/** Whether this process's executable can run a script for Node. */
export function isPlainNode(): boolean {
  return !isElectron() && !isBare() && !isSingleExecutable()
}

/** Whether this is a Node single executable application, or one made by pkg. */
export function isSingleExecutable(): boolean {
  if (isBare()) return false
  return 'pkg' in process.versions || process.getBuiltinModule('node:sea').isSea()
}

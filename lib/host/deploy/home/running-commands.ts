/** Records the commands of `ota-node exec`, whose releases must not be removed while they run. */
import { join } from 'node:path'
import { listPidFiles, removePidFile, writePidFile } from '../../launcher/process/pid-files.ts'
import type { Home } from './home.ts'

/** Lasts until the returned function is called, or this process exits. */
export function markInUse(home: Home, release: string): () => void {
  const [folder, name] = [join(home.run, 'commands'), `${release}.${process.pid}`]
  writePidFile(folder, name, process.pid)
  return () => removePidFile(folder, name)
}

/** Also forgets the commands that have ended. */
export function releasesOfCommands(home: Home): readonly string[] {
  const folder = join(home.run, 'commands')
  return listPidFiles(folder).flatMap(({ name, pid }) => {
    if (pid === null) removePidFile(folder, name)
    return pid === null ? [] : name.split('.', 1)
  })
}

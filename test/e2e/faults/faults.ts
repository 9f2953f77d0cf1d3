/** The faults of a machine. Each begins while the machine is off, and ends while it runs. */
import { execFileSync, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import type { Machine } from './machine.ts'

export interface Fault {
  readonly name: string
  /** The app cannot be expected to serve while it lasts. */
  readonly affectsApp: boolean
  /** The kind of problem that the fleet's list must show for it, if it is the only fault. */
  readonly listedAs?: string
  begin(machine: Machine): Ending | Promise<Ending>
}

interface Ending {
  end?(): unknown
  /** Called once the machine is off again. */
  cleanUp?(): void
}

/** `home` is the whole of it. */
const folders = [
  'home',
  'run',
  'tmp',
  'log',
  'daemon',
  'daemon/cores',
  'trusted',
  'manifests',
  'versions',
  'state',
  'config'
]

const pathOf = ({ home }: Machine, folder: string): string =>
  folder === 'home' ? home : join(home, folder)
const sh = (script: string, ...args: string[]): void =>
  void execFileSync('sh', ['-ec', script, 'sh', ...args])

function missing(folder: string): Fault {
  return {
    name: `${folder}:missing`,
    affectsApp: folder === 'versions' || folder === 'state',
    begin(machine) {
      fs.rmSync(pathOf(machine, folder), { recursive: true, force: true })
      return {}
    }
  }
}

/** Overwrites every file. Only the keys have to come back from a backup. */
function damaged(folder: string): Fault {
  return {
    name: `${folder}:damaged`,
    affectsApp: folder === 'home' || folder === 'versions' || folder === 'state',
    begin(machine) {
      const top = pathOf(machine, folder)
      const options = { withFileTypes: true, recursive: folder !== 'home' } as const
      const keys = new Map<string, Buffer>()
      for (const entry of fs.existsSync(top) ? fs.readdirSync(top, options) : []) {
        const path = join(entry.parentPath, entry.name)
        if (!entry.isFile() || entry.name === 'ota-node.toml') continue
        if (path.includes('/daemon/keys/')) keys.set(path, fs.readFileSync(path))
        fs.writeFileSync(path, randomBytes(Math.min(fs.statSync(path).size, 65_536)))
      }
      return { end: () => keys.forEach((bytes, path) => fs.writeFileSync(path, bytes)) }
    }
  }
}

function full(folder: string): Fault {
  return {
    name: `${folder}:full`,
    affectsApp: false,
    ...(folder === 'home' && { listedAs: 'disk' }),
    begin(machine) {
      const path = pathOf(machine, folder)
      const copy = `${machine.folder}/copy`
      const move = (mount: string): void =>
        sh(`rm -rf "$2"; cp -a "$1" "$2"; ${mount}; cp -a "$2/." "$1"; rm -rf "$2"`, path, copy)
      let isMounted = folder !== 'home'
      fs.mkdirSync(path, { recursive: true, mode: 0o700 })
      if (isMounted) move('mount -t tmpfs -o size=100m,mode=700 none "$1"')
      const filler = join(folder === 'home' ? machine.disk : path, '.filler')
      const stop = keepFull(filler)
      const cleanUp = (): void => {
        if (isMounted) move('umount -l "$1"; find "$1" -mindepth 1 -delete')
        isMounted = false
      }
      const end = (): void => {
        stop()
        // An install renames a folder from one of these to another, which needs one file system.
        if (['tmp', 'versions', 'manifests'].includes(folder)) cleanUp()
      }
      return { end, cleanUp }
    }
  }
}

/** Takes all free space, also what is freed later, as a program that records video would. */
function keepFull(path: string): () => void {
  const file = fs.openSync(path, 'a')
  // Without a name it is neither copied nor cleaned up.
  fs.rmSync(path)
  const block = Buffer.alloc(1_048_576)
  const fill = (): void => {
    try {
      for (;;) fs.writeSync(file, block)
    } catch (error) {
      if (!['ENOSPC', 'EROFS'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
    }
  }
  fill()
  const timer = setInterval(fill, 100)
  return () => {
    clearInterval(timer)
    fs.closeSync(file)
  }
}

function readOnly(folder: string): Fault {
  return {
    name: `${folder}:read-only`,
    affectsApp: false,
    ...(folder === 'home' && { listedAs: 'disk' }),
    begin(machine) {
      const path = pathOf(machine, folder)
      fs.mkdirSync(path, { recursive: true, mode: 0o700 })
      sh('mount --rbind "$1" "$1"; mount -o remount,bind,ro "$1"', path)
      const cleanUp = (): void => void spawnSync('umount', ['-l', path])
      if (['tmp', 'versions', 'manifests'].includes(folder)) return { end: cleanUp }
      const end = (): void => {
        machine.run('mount', '-o', 'remount,bind,rw', path)
        // Also in the test's own namespace, where the end of another fault moves files.
        sh('mount -o remount,bind,rw "$1"', path)
      }
      return { end, cleanUp }
    }
  }
}

function takenPort(name: keyof Machine['ports']): Fault {
  return {
    name: `port:${name}`,
    affectsApp: name === 'app',
    ...((name === 'udp' || name === 'tcp') && { listedAs: 'parts' }),
    async begin({ ports }) {
      const holder =
        name === 'udp'
          ? createSocket('udp4').bind(ports.udp, '127.0.0.1')
          : createServer((socket) => socket.destroy()).listen(ports[name], '127.0.0.1')
      await once(holder, 'listening')
      return { end: () => holder.close() }
    }
  }
}

const noClock: Fault = {
  name: 'clock:1970',
  affectsApp: false,
  listedAs: 'clock',
  begin(machine) {
    machine.shiftClock(30_000 - Date.now())
    return { end: () => machine.shiftClock(0) }
  }
}

/** The power fails while the newest release is on trial. */
export const duringTrial: Fault = { name: 'power:trial', affectsApp: false, begin: () => ({}) }

/** The power fails after a statement is stored, and before the files that summarise the statements. */
export const duringWrite: Fault = {
  name: 'power:write',
  affectsApp: false,
  begin({ home }) {
    const seen = join(home, 'seen')
    fs.writeFileSync(seen, fs.readFileSync(seen, 'utf8').replace(/ \d+\n$/, ' 0\n'))
    fs.rmSync(join(home, 'digests'))
    return {}
  }
}

/** In the order in which they can be applied to one folder. */
export const allFaults: readonly Fault[] = [
  duringWrite,
  ...folders.slice(1).map(missing),
  ...folders.map(damaged),
  ...folders.map(full),
  ...folders.toReversed().map(readOnly),
  ...(['udp', 'tcp', 'data', 'app'] as const).map(takenPort),
  noClock,
  duringTrial
]

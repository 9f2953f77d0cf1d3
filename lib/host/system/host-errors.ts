/** Recognises errors that come from the machine, and names their cause and remedy. */
import { accessSync, constants, existsSync, lstatSync, readlinkSync } from 'node:fs'
import { dirname } from 'node:path'
import { errorCode, errorMessage, OtaError } from '../../core/base/errors.ts'
import { errnoCode, describeErrno, isSystemError } from './system-errors.ts'

/** The newest symbol versions that the prebuilt addons link against. */
export const platformFloor = { GLIBC: '2.34', GLIBCXX: '3.4.30' } as const

const systems = 'Debian 12, Ubuntu 22.04 or newer'
const reinstall = 'reinstall Upswell on this machine'

/** Debian's and RHEL's package of each library that the addons need. */
const libraryPackages: Readonly<Record<string, readonly [debian: string, rhel: string]>> = {
  'libatomic.so.1': ['libatomic1', 'libatomic'],
  'libstdc++.so.6': ['libstdc++6', 'libstdc++'],
  'libgcc_s.so.1': ['libgcc-s1', 'libgcc']
}

const errnoRemedies: Readonly<Record<string, string>> = {
  EACCES: 'check its owner and permissions, or run the command as another user',
  EPERM: 'check its owner and permissions, or run the command as another user',
  EROFS: 'mount it writable, or use another folder',
  ENOSPC: 'free up space on that disk',
  EDQUOT: 'free up space, or raise the quota',
  EMFILE: 'raise the limit on open files, for example with ulimit -n 65536',
  ENFILE: 'raise the sysctl fs.file-max',
  ENOMEM: 'free up memory, or add swap',
  EAGAIN: 'raise the limit on processes, for example with ulimit -u',
  EIO: "check the disk and the kernel's log",
  ENOENT: 'create it, or correct the path',
  EADDRINUSE: 'stop the program that uses the port, or choose another',
  EADDRNOTAVAIL: 'use an address of this machine'
}

export interface Diagnosis {
  readonly text: string
  readonly hint: string
}

/** Returns null if neither `error` nor its causes point to the machine. */
export function explainHostError(error: unknown): OtaError | null {
  const cause = error instanceof Error ? error.cause : undefined
  const inner = cause === undefined ? null : explainHostError(cause)
  if (inner !== null) return inner
  const diagnosis = diagnoseInstallation(error)
  if (diagnosis !== null) {
    return new OtaError('HOST_UNSUPPORTED', diagnosis.text, { hint: diagnosis.hint, cause: error })
  }
  if (!isSystemError(error)) return null
  const { syscall = '', path } = error
  const obstacle = path === undefined || syscall !== 'mkdir' ? null : findObstacle(path)
  const errno = obstacle?.errno ?? error.code ?? ''
  const hint = obstacle?.hint ?? errnoRemedies[errno]
  if (hint === undefined) return null
  const text =
    path === undefined ? error.message : `${syscall} "${path}" failed: ${describeErrno(errno)}`
  return new OtaError(errnoCode(errno), text, { hint, cause: error })
}

/** A recursive `mkdir` can report `ENOENT` whatever stopped it, so look at the nearest parent. */
function findObstacle(path: string): { readonly errno?: string; readonly hint?: string } | null {
  try {
    const isMissing = lstatSync(path, { throwIfNoEntry: false }) === undefined
    if (isMissing) return dirname(path) === path ? null : findObstacle(dirname(path))
    if (!existsSync(path)) {
      return {
        hint: `${path} links to ${readlinkSync(path)}: create that folder or mount its disk`
      }
    }
    accessSync(path, constants.W_OK)
    return null
  } catch (error) {
    if (!isSystemError(error)) throw error
    return { errno: error.code ?? '' }
  }
}

function diagnoseInstallation(error: unknown): Diagnosis | null {
  const [code, [message = '']] = [errorCode(error), errorMessage(error).split('\n')]
  if (code === 'ERR_DLOPEN_FAILED') return diagnoseAddon(message)
  if (code === 'ERR_DLOPEN_DISABLED')
    return { text: message, hint: 'remove --no-addons from NODE_OPTIONS' }
  if (code === 'ADDON_NOT_FOUND') {
    return {
      text: `a native addon is missing for this system (${process.platform}-${process.arch})`,
      hint: `use x64 or arm64 with glibc, as in ${systems}, and not Alpine; otherwise ${reinstall}`
    }
  }
  if (code === 'ERR_MODULE_NOT_FOUND' || code === 'MODULE_NOT_FOUND') {
    return { text: `the installation is incomplete: ${message}`, hint: reinstall }
  }
  if (code === 'ENOENT' && isSystemError(error) && error.syscall?.startsWith('spawn') === true) {
    return { text: `the program ${error.path} is missing`, hint: 'install it, or add it to PATH' }
  }
  return null
}

/** Interprets the dynamic linker's reason for not loading an addon. */
export function diagnoseAddon(output: string): Diagnosis {
  if (/\bGLIBC_[\d.]+' not found|ld-linux[\w.-]*: No such file|Error relocating/.test(output)) {
    return {
      text: `Upswell needs glibc ${platformFloor.GLIBC} or newer: ${output}`,
      hint: `use RHEL 9, ${systems}`
    }
  }
  if (/\b(?:GLIBCXX|CXXABI)_[\d.]+' not found/.test(output)) {
    return {
      text: `Upswell needs the libstdc++ of GCC 12 or newer: ${output}`,
      hint: `install Upswell from its archive, which includes that library, or use ${systems}`
    }
  }
  const library = /(?:^|[/ ])(lib[\w+.-]*\.so[\d.]*):/.exec(output)?.[1]
  if (library !== undefined) {
    const [debian, rhel] = libraryPackages[library] ?? []
    const commands = `apt install --reinstall ${debian} (Debian, Ubuntu) or dnf install ${rhel} (RHEL)`
    return {
      text: `the system library ${library} is missing or damaged: ${output}`,
      hint: debian === undefined ? 'install the package that provides it' : `run: ${commands}`
    }
  }
  const isNoExec = output.includes('failed to map segment')
  return {
    text: `a native addon does not load: ${output}`,
    hint: isNoExec ? 'install Upswell on a file system without noexec' : reinstall
  }
}

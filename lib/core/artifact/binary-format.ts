/** Reads the target system of a native program or library from its first bytes. */
import type { Bytes } from '../base/bytes.ts'

/** How much of a file `binaryTarget` needs. */
export const binaryHeaderBytes = 20

/** Named as in a platform such as `linux-x64`. `cpu` is null if the header does not tell. */
export interface BinaryTarget {
  readonly os: 'linux' | 'darwin' | 'win32'
  readonly cpu: string | null
}

/** By `e_machine`. */
const elfCpus: Readonly<Partial<Record<number, string>>> = {
  3: 'ia32',
  8: 'mips',
  20: 'ppc',
  21: 'ppc64',
  22: 's390x',
  40: 'arm',
  62: 'x64',
  183: 'arm64',
  243: 'riscv64',
  258: 'loong64'
}
/** By `cputype`. */
const machCpus: Readonly<Partial<Record<number, string>>> = {
  0x0100_0007: 'x64',
  0x0100_000c: 'arm64'
}
/** The other CPU whose programs a platform usually runs. */
const compatibleCpus: Readonly<Partial<Record<string, string>>> = {
  'linux-x64': 'ia32',
  'linux-arm64': 'arm',
  'darwin-arm64': 'x64'
}
/** A Java class has the magic number of a universal binary, followed by a version of 45 or more. */
const minClassVersion = 45

/** Returns null for anything but ELF of a known CPU, 64-bit or universal Mach-O, and PE. */
export function binaryTarget(header: Bytes): BinaryTarget | null {
  if (header.byteLength < binaryHeaderBytes) return null
  const view = new DataView(header.buffer, header.byteOffset, header.byteLength)
  const magic = view.getUint32(0)
  if (magic === 0x7f45_4c46) {
    const cpu = elfCpus[view.getUint16(18, header[5] === 1)]
    return cpu === undefined ? null : { os: 'linux', cpu }
  }
  if (magic === 0xcffa_edfe) return { os: 'darwin', cpu: machCpus[view.getUint32(4, true)] ?? null }
  if (magic === 0xcafe_babe && view.getUint32(4) < minClassVersion)
    return { os: 'darwin', cpu: null }
  return magic >>> 16 === 0x4d5a && header.includes(0) ? { os: 'win32', cpu: null } : null
}

export function runsOn({ os, cpu }: BinaryTarget, platform: string): boolean {
  const [system, own] = platform.split('-')
  // Systems such as FreeBSD use ELF too.
  const format = system === 'darwin' || system === 'win32' ? system : 'linux'
  return os === format && (cpu === null || cpu === own || cpu === compatibleCpus[platform])
}

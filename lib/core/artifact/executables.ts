/** Decides which files are executable where the file system does not say. */
import type { Bytes } from '../base/bytes.ts'

/** How much of a file `looksExecutable` needs. */
export const magicBytes = 4
/** `#!`, ELF, 64-bit Mach-O and universal Mach-O. */
const programMagic = [
  [0x23, 0x21],
  [0x7f, 0x45, 0x4c, 0x46],
  [0xcf, 0xfa, 0xed, 0xfe],
  [0xca, 0xfe, 0xba, 0xbe]
]
/** These begin like programs but are only loaded. */
const libraryName = /\.(?:node|so(?:\.\d+)*|o|ko|dylib|class)$/

/** Whether a file that begins with `start` is a script or a program. */
export function looksExecutable(path: string, start: Bytes): boolean {
  if (path.endsWith('.exe')) return start[0] === 0x4d && start[1] === 0x5a
  const isProgram = programMagic.some((magic) => magic.every((byte, i) => start[i] === byte))
  return isProgram && !libraryName.test(path)
}

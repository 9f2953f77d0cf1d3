import { loadKoffi } from './koffi.ts'

let trim: ((pad: number) => unknown) | undefined

/** Returns freed memory to the system. After work on a large tree, glibc would keep tens of megabytes for good. */
export function trimMemory(): void {
  try {
    trim ??= loadKoffi().load(null).func('malloc_trim', 'int', ['size_t'])
  } catch {
    // The addon is optional, and only glibc has this function.
    return
  }
  trim(0)
}

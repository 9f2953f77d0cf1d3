/** Loads the addon of `koffi` from its prebuilt package. The package `koffi` itself has an install script. */
import { createRequire } from 'node:module'

export const koffiPackage = `@koromix/koffi-linux-${process.arch}`

/** The name of a C type, or the result of `struct` or `pointer`. */
type CType = string | object

interface Koffi {
  /** Null is the process itself, with its C library. */
  load(path: null): {
    func(name: string, result: CType, parameters: readonly CType[]): (...args: unknown[]) => unknown
  }
  struct(members: Readonly<Record<string, CType>>): object
  pointer(type: CType): object
  errno(): number
}

/** Throws if the optional package is missing, or does not support this host. */
export function loadKoffi(): Koffi {
  return createRequire(import.meta.url)(koffiPackage) as Koffi
}

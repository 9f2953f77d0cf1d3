declare module 'fs-native-extensions' {
  const locks: {
    /** False if another process holds it. The lock lasts as long as the descriptor. */
    tryLock(fd: number, options?: { readonly shared: boolean }): boolean
    /** Exchanges two paths, atomically on Linux and macOS. */
    swap(from: string, to: string): Promise<void>
  }
  export default locks
}

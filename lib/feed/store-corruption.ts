/** Whether RocksDB reported damaged or missing files, possibly as the cause of another error. */
export function isStoreCorrupt(error: unknown): boolean {
  if (!(error instanceof Error)) return false
  return (
    /corrupt|checksum mismatch|CRC mismatch|\d+\.(sst|blob)\b/i.test(error.message) ||
    isStoreCorrupt(error.cause)
  )
}

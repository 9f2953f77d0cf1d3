const damage = [
  /corrupt|checksum mismatch|CRC mismatch|\d+\.(sst|blob)\b/i,
  // The errors of a blob file's header, footer and records do not name the file.
  /\bblob (file|log|offset)\b|when reading blob|magic number mismatch|column family ID mismatch/i
]
/** These errors also name a storage file, but the file is intact. */
const hostFault =
  /No space left|quota exceeded|Too many open files|Permission denied|Read-only file system|Cannot allocate memory/i

/** Whether the machine is at fault, so that recreating the store would not help. */
export function isHostFault(error: Error): boolean {
  return hostFault.test(error.message)
}

/** Whether RocksDB reported damaged or missing files, possibly as the cause of another error. */
export function isStoreCorrupt(error: unknown): boolean {
  if (!(error instanceof Error) || isHostFault(error)) return false
  return damage.some((pattern) => pattern.test(error.message)) || isStoreCorrupt(error.cause)
}

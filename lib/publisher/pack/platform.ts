/** Node's own name for this machine, as `linux-x64`. */
export function thisPlatform(): string {
  return `${process.platform}-${process.arch}`
}

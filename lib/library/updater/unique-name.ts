/** Letters and digits. They need not be secret, and loading `node:crypto` would slow every start. */
export function uniqueName(): string {
  return Math.random().toString(36).slice(2)
}

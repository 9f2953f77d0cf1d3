/** The latest incarnation number that the node assigned to this process; 0 before the first. */
let current = 0

/** Records the argument of `takeover` or `resume`. The number never decreases. */
export function recordIncarnation(argument: string): void {
  const incarnation = Number(argument)
  if (Number.isSafeInteger(incarnation) && incarnation > current) current = incarnation
}

/** This process's incarnation number. Every later version has a higher one. */
export function currentIncarnation(): number {
  return current
}

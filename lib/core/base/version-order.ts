/** Orders release labels that look like versions. Others, such as commit hashes, have no order. */

const dotted = /^v?(\d+(?:\.\d+)+)(.*)$/i
const dated = /^(20\d\d-\d\d-\d\d)(.*)$/
/** A build number or a date. Seven digits or more may otherwise be a commit hash. */
const counted = /^v?(\d{1,6}|20\d\d[01]\d[0-3]\d)()$/i
const preRelease = /^[-.~]?(alpha|beta|rc)\.?(\d*)(?:\+.*)?$/i
const preReleaseStages = ['alpha', 'beta', 'rc']

/** Whether both are versions of one form, and `label` is the lower one. */
export function isLowerVersion(label: string, than: string): boolean {
  for (const form of [dotted, dated, counted]) {
    const [a, b] = [form.exec(label), form.exec(than)]
    if (a === null || b === null) continue
    const [[, numbers = '', suffix = ''], [, otherNumbers = '', otherSuffix = '']] = [a, b]
    const order = compareNumbers(numbersOf(numbers), numbersOf(otherNumbers))
    const [rank, otherRank] = [suffixRank(suffix), suffixRank(otherSuffix)]
    if (order !== 0 || rank === null || otherRank === null) return order < 0
    return compareNumbers(rank, otherRank) < 0
  }
  return false
}

function numbersOf(text: string): readonly number[] {
  return text.split(/[.-]/).map(Number)
}

/** Null for a suffix without a known order: `git describe` appends one to later commits. */
function suffixRank(suffix: string): readonly number[] | null {
  if (suffix === '' || suffix.startsWith('+')) return [preReleaseStages.length]
  const [, stage, number] = preRelease.exec(suffix) ?? []
  return stage === undefined
    ? null
    : [preReleaseStages.indexOf(stage.toLowerCase()), Number(number)]
}

function compareNumbers(a: readonly number[], b: readonly number[]): number {
  for (let i = 0; i < Math.max(a.length, b.length); i++) {
    const difference = (a[i] ?? 0) - (b[i] ?? 0)
    if (difference !== 0) return difference
  }
  return 0
}

/** Orders release labels that look like versions. Others, such as commit hashes, have no order. */

const dotted = /^v?(\d+(?:\.\d+)+)(.*)$/i
const dated = /^(20\d\d-\d\d-\d\d)(.*)$/
/** It begins with a year, as in `2026.1.3` and `20260103.2`, or with a year and a padded month, as in `26.04`. */
const dottedDate = /^v?(?:20\d\d(?:(?:0[1-9]|1[0-2])(?:[0-3]\d)?)?\.|\d\d\.0[1-9]\b)/i
/** The year and month of a version such as `2026.1.3` or `26.04.1`, whose last number counts its fixes. */
const calendarSeries = /^v?(20\d\d\.[1-9]\d?|\d\d\.0[1-9])\b(?!\.0\d)/i
const yearMonthDay = /^v?(20\d\d|\d\d)\.(\d+)(?:\.(\d+))?/i
/** Only zeros, followed by a commit hash or a date, as in `0.0.0-f3a9c1e`. */
const unversioned = /^v?0(?:\.0)+[^\d.].*(?:[\da-f]{6}|20\d\d[-.]\d\d?[-.]\d)/i
/** A build number or a date. Seven digits or more may otherwise be a commit hash. */
const counted = /^v?(\d{1,6}|20\d\d[01]\d[0-3]\d)()$/i
/** A pre-release as other conventions write it, such as `1.2rc1` or `1.2.0~beta`. */
const namedStage = /^[-.~]?(alpha|beta|rc)\.?(\d*)$/i
const threeNumbers = /^\d+\.\d+\.\d+$/
const semverSuffix = /^-([\da-z-]+(?:\.[\da-z-]+)*)$/i
/** `git describe` appends this to the tag of an earlier commit, so it marks no pre-release. */
const describedCommit = /-(?:\d+-g[\da-f]{4,}(?:-dirty)?|dirty)$/
/** A commit hash in an identifier, and what follows it. Digits alone are taken as a number. */
const fromCommit = /(?:^|-)(?:g|git|sha)?(?!\d+(?:-|$))[\da-f]{6,}(?:-.*)?$/i

/** A packager's revision, as in `1.2.3-2`, `1.2.3-r0` or `1.2.3-1ubuntu2`. npm's pre-releases start at `-0`. */
const revised =
  /^(\d+\.\d+\.\d+)-(?:r\d+|[1-9]\d{0,3})(?:\.\d+)*(?:(?:ubuntu|\.el|\.fc|\+)[\w.]+)?$/

/** `1.2.3` for `1.2.3-2`. Any other label is returned as it is. */
export function withoutRevision(label: string): string {
  return revised.exec(label)?.[1] ?? label
}

/**
 * Whether a release is older than the version `than`. The channel `stable` has no pre-releases, so its
 * `1.2.3-2` is a later package of `1.2.3`.
 */
export function isOlderRelease(
  { label, channel = 'stable' }: { readonly label: string; readonly channel?: string | undefined },
  than: string
): boolean {
  const version = channel === 'stable' ? withoutRevision(label) : label
  if (version === label || version !== withoutRevision(than)) return isLowerVersion(version, than)
  return compareNumbers(numbersOf(label), numbersOf(than)) < 0
}

/** Whether both are versions of one form, and `label` is the lower one. */
export function isLowerVersion(label: string, than: string): boolean {
  for (const form of [dotted, dated, counted]) {
    const [a, b] = [form.exec(label), form.exec(than)]
    if (a === null || b === null) continue
    const [[, numbers = '', suffix = ''], [, otherNumbers = '', otherSuffix = '']] = [a, b]
    const order = compareNumbers(numbersOf(numbers), numbersOf(otherNumbers))
    const [ids, otherIds] = [preReleaseOf(numbers, suffix), preReleaseOf(otherNumbers, otherSuffix)]
    if (order !== 0 || ids === null || otherIds === null) return order < 0
    return isLowerPreRelease(ids, otherIds)
  }
  return false
}

/** Whether both labels are versions of one form, and so have an order. */
export function areVersions(a: string, b: string): boolean {
  return [dotted, dated, counted].some((form) => form.test(a) && form.test(b))
}

/**
 * Whether both are version numbers that agree up to their first number other than zero, as for npm's
 * `^`, or in their year and month. A date, a build number or a commit hash promises no compatibility.
 */
export function isSameMajorVersion(a: string, b: string): boolean {
  const isPadded = [a, b].some((label) => /^v?\d+\.0\d/i.test(label))
  const mayBeDates = ![a, b].some((label) => isNoDate(label, isPadded))
  const [first, second] = [a, b].map((label) => {
    if (mayBeDates && dottedDate.test(label)) return calendarSeries.exec(label)?.[1] ?? null
    const numbers = numbersOf(dotted.exec(label)?.[1] ?? '')
    const length = numbers.findIndex((number) => number > 0) + 1 || numbers.length
    return dotted.test(label) && !unversioned.test(label)
      ? numbers.slice(0, length).join('.')
      : null
  })
  return first !== null && first === second
}

/** One label such as `2026.2.0`, `2024.0.1`, `2026.1` or `26.04` shows that a project numbers its versions so. */
function isNoDate(label: string, isPadded: boolean): boolean {
  const [, year, month = '', day] = yearMonthDay.exec(label) ?? []
  if (year === undefined) return false
  if (Number(month) < 1 || Number(month) > 12) return true
  if (day === undefined) return year.length === 2 || month.length === 1 || !isPadded
  return Number(day) < 1 || Number(day) > 31
}

function numbersOf(text: string): readonly number[] {
  return text.split(/\D+/).map(Number)
}

/** The identifiers of a pre-release; none for a release. Null for a suffix without a known order. */
function preReleaseOf(numbers: string, suffix: string): readonly string[] | null {
  const [text = ''] = suffix.split('+')
  if (text === '') return []
  const [, stage, number = ''] = namedStage.exec(text) ?? []
  // This puts `rc9` before `rc10`, which semver would compare as text.
  if (stage !== undefined) return [stage.toLowerCase(), ...(number === '' ? [] : [number])]
  if (!threeNumbers.test(numbers) || describedCommit.test(text)) return null
  return semverSuffix.exec(text)?.[1]?.split('.') ?? null
}

/** The precedence of Semantic Versioning 2.0.0, up to the first commit hash that differs. */
function isLowerPreRelease(a: readonly string[], b: readonly string[]): boolean {
  if (a.length === 0 || b.length === 0) return a.length > b.length
  for (const [index, id] of a.entries()) {
    const other = b[index]
    if (other === undefined) return false
    if ((fromCommit.test(id) || fromCommit.test(other)) && !areCounted(id, other)) {
      const [start, otherStart] = [wordsBeforeCommit(id), wordsBeforeCommit(other)]
      return isLowerPreRelease(start.slice(0, otherStart.length), otherStart.slice(0, start.length))
    }
    const [x, y] = [identifierValue(id), identifierValue(other)]
    if (typeof x !== typeof y) return typeof x === 'bigint'
    if (x !== y) return x < y
  }
  return a.length < b.length
}

/** Build numbers such as `b10001` and `20300101a` look like hashes, but two hashes are not so alike. */
function areCounted(a: string, b: string): boolean {
  return a.replaceAll(/\d/g, '0') === b.replaceAll(/\d/g, '0') || a.slice(0, -1) === b.slice(0, -1)
}

function wordsBeforeCommit(id: string): readonly string[] {
  return id.replace(fromCommit, '').match(/[^-]+/g) ?? []
}

function identifierValue(id: string): bigint | string {
  return /^\d+$/.test(id) ? BigInt(id) : id
}

function compareNumbers(a: readonly number[], b: readonly number[]): number {
  for (let i = 0; i < Math.max(a.length, b.length); i++) {
    const difference = (a[i] ?? 0) - (b[i] ?? 0)
    if (difference !== 0) return difference
  }
  return 0
}

export const suites = ['default', 'e2e', 'all'] as const
export type Suite = (typeof suites)[number]

/** Wall seconds of earlier runs, by test file. */
export type Durations = Readonly<Record<string, number>>

/** By folder of `test/`: the time limit, and the duration assumed for a file that has never run. */
const budgets: Readonly<Record<string, { limitMs: number; seconds: number }>> = {
  e2e: { limitMs: 900_000, seconds: 30 },
  unit: { limitMs: 300_000, seconds: 1 },
  repo: { limitMs: 300_000, seconds: 2 }
}
const defaultBudget = { limitMs: 600_000, seconds: 5 }
/** Files in these folders take minutes each, and run only when selected by path. */
const optIn = /\/(?:long|acceptance)\//

/** The files whose path contains one of `parts`; without parts, the files of `suite`. */
export function selectFiles(
  files: readonly string[],
  suite: Suite,
  parts: readonly string[]
): string[] {
  return files.filter((file) => {
    if (parts.length > 0) return parts.some((part) => file.includes(part))
    if (optIn.test(file)) return false
    return suite === 'all' || (folderOf(file) === 'e2e') === (suite === 'e2e')
  })
}

/** Sorts slow files first, so that a run does not end with one file on an idle machine. */
export function longestFirst(files: readonly string[], durations: Durations): string[] {
  const seconds = (file: string): number => durations[file] ?? budgetOf(file).seconds
  return files.toSorted().toSorted((a, b) => seconds(b) - seconds(a))
}

export function budgetOf(file: string): typeof defaultBudget {
  return budgets[folderOf(file)] ?? defaultBudget
}

function folderOf(file: string): string {
  return file.split('/')[1] ?? ''
}

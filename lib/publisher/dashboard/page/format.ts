const units = [
  [86_400, 'days'],
  [3_600, 'h'],
  [60, 'min']
] as const
const dateTime = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' })

export function formatSpan(ms: number): string {
  const seconds = Math.max(0, ms / 1_000)
  const [size, name] = units.find(([unit]) => seconds >= 2 * unit) ?? [1, 's']
  return `${Math.round(seconds / size)} ${name}`
}

export function formatAge(ms: number): string {
  return ms < 2_000 ? 'just now' : `${formatSpan(ms)} ago`
}

export function formatDate(ms: number): string {
  return Number.isNaN(new Date(ms).getTime()) ? 'unknown' : dateTime.format(ms)
}

export function formatCount(count: number, noun: string): string {
  return `${count.toLocaleString()} ${noun}${count === 1 ? '' : 's'}`
}

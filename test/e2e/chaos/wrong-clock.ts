import { readFileSync } from 'node:fs'

/**
 * Preload with `--import` to shift the system clock, but not the monotonic one, by the milliseconds
 * in the file `$HOME/clock-offset`.
 */
const file = `${process.env['HOME']}/clock-offset`
const realNow = Date.now.bind(Date)
let [offsetMs, nextReadMs] = [0, 0]

Date.now = (): number => {
  if (performance.now() >= nextReadMs) {
    nextReadMs = performance.now() + 250
    offsetMs = Number(readFileSync(file, 'utf8'))
  }
  return realNow() + offsetMs
}

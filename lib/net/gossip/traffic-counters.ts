/** Counts gossip frames and their bytes, excluding transport overhead. */
export interface TrafficCounters {
  framesIn: number
  bytesIn: number
  framesOut: number
  bytesOut: number
}

export const createTrafficCounters = (): TrafficCounters => ({
  framesIn: 0,
  bytesIn: 0,
  framesOut: 0,
  bytesOut: 0
})

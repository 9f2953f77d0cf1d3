/** Gossip message numbers, in the order they are registered on the channel. Append only. */
export const FRAME = {
  push: 0,
  have: 1,
  want: 2,
  sums: 3,
  buckets: 4,
  ids: 5,
  exchange: 6,
  bye: 7,
  auth: 8,
  heads: 9,
  authIds: 10,
  authWant: 11,
  proof: 12,
  runs: 13,
  behind: 14,
  data: 15,
  status: 16,
  statusHave: 17,
  statusWant: 18,
  statusPoll: 19,
  addresses: 20,
  failuresWant: 21,
  failures: 22,
  names: 23,
  namesHave: 24,
  namesWant: 25,
  signer: 26
} as const

export type FrameNumber = (typeof FRAME)[keyof typeof FRAME]

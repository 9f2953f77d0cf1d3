/**
 * The JSON file in which a node stores its state of each era (a fleet-wide switch of the app's behaviour).
 */
import * as json from '../../records/json-format.ts'
import type { EraDate, EraPlan } from './plans.ts'
import type { EraMemory, StoredEra } from './memory.ts'

const date = json.variant<EraDate, 'source'>('source', {
  time: json.object({
    source: ['source', json.oneOf('time')],
    atMs: ['atMs', json.number]
  }),
  counter: json.object({
    source: ['source', json.oneOf('counter')],
    counter: ['counter', json.string],
    at: ['at', json.number]
  })
})

export const eraPlanFormat = json.object<EraPlan>({
  name: ['name', json.string],
  bit: ['bit', json.number],
  seq: ['seq', json.number],
  status: ['stand', json.oneOf('announced', 'dated', 'cancelled', 'void', 'disputed')],
  date: ['date', json.nullable(date)],
  issuedMs: ['issuedMs', json.number],
  noticeMs: ['noticeMs', json.number],
  thresholdPpm: ['thresholdPpm', json.number],
  censuses: ['censuses', json.number],
  onShort: ['onShort', json.oneOf('postpone', 'force', 'fail')]
})

const era = json.object<StoredEra>({
  plan: ['plan', eraPlanFormat],
  begunMs: ['begunMs', json.nullable(json.number)],
  signalsLockIn: ['backs', json.withDefault(json.boolean, false)],
  locked: ['locked', json.withDefault(json.boolean, false)],
  maxFleetSize: ['most', json.optional(json.number)]
})

/** Stored in the node's `eras` note and in the library's `memory.json`. */
export const eraMemoryFormat = json.object<EraMemory>({
  v: ['v', json.oneOf(1)],
  eras: ['eras', json.array(era)]
})

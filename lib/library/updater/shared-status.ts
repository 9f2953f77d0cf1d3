/** The check result that the online instance shares with the others. */
import * as json from '../../core/records/json-format.ts'
import type { ReleaseInfo } from '../subscribe/subscribe-types.ts'
import type { CheckResult } from './types.ts'

export const statusFile = 'status.json'

export const offline: CheckResult = {
  status: 'offline',
  release: null,
  reason: 'no peer answered in time'
}

const releaseFormat = json.object<ReleaseInfo>({
  id: ['id', json.id],
  channel: ['channel', json.string],
  epoch: ['epoch', json.count],
  seq: ['seq', json.count],
  label: ['label', json.string],
  notes: ['notes', json.string],
  kind: ['kind', json.oneOf('params', 'code', 'stateful')],
  bytes: ['bytes', json.nullable(json.count)]
})

export const statusFormat = json.converted<Pick<CheckResult, keyof CheckResult>, CheckResult>(
  json.object({
    status: ['status', json.oneOf('up-to-date', 'available', 'not-your-turn', 'offline')],
    release: ['release', json.nullable(releaseFormat)],
    reason: ['reason', json.string]
  }),
  ({ status, release, reason }) => {
    if (status === 'up-to-date' || status === 'offline') return { status, release: null, reason }
    return release === null ? offline : { status, release, reason }
  },
  (result) => result
)

/**
 * The format of `status.json`. Only one instance of an app is online at a time; it writes the result of its
 * check for updates there, for the other instances.
 */

import * as json from '../../core/records/json-format.ts'
import type { ReleaseInfo } from '../subscribe/subscribe-types.ts'
import type { CheckResult } from './types.ts'

export const statusFile = 'status.json'

export const offline: CheckResult = {
  status: 'offline',
  release: null,
  reason: 'no peer answered in time'
}

export const paused: CheckResult = { ...offline, reason: 'updates are paused' }

export const passedOverFormat = json.optional(
  json.array(json.struct({ label: json.string, notes: json.string }))
)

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

const requirement = json.oneOf('installer', 'daemon', 'node', 'os', 'arch')
export const noticeFields = {
  required: json.optional(json.oneOf('floor', 'hotfix', 'rollback')),
  incompatible: json.optional(
    json.struct({ release: releaseFormat, requirement, needs: json.string, has: json.string })
  )
}

const storedStatus = json.struct({
  status: json.oneOf('up-to-date', 'available', 'not-your-turn', 'offline'),
  release: json.nullable(releaseFormat),
  reason: json.string,
  passedOver: passedOverFormat,
  ...noticeFields
})

export const statusFormat = json.converted<json.Infer<typeof storedStatus>, CheckResult>(
  storedStatus,
  ({ status, release, ...rest }) => {
    if (status === 'up-to-date' || status === 'offline') return { status, release: null, ...rest }
    return release === null ? offline : { status, release, ...rest }
  },
  (result) => result
)

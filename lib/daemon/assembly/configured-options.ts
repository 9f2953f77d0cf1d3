import type { NodeConfig } from '../../host/config/schema.ts'
import { zoneOffset } from '../../host/config/time-zone.ts'
import type { NodeOptions } from '../node/dependencies.ts'

/** The options of a node that its operator sets in the configuration. */
export function configuredOptions({ channel, level, policy, mirrors }: NodeConfig) {
  return {
    channel,
    tier: policy.tier,
    level,
    attest: policy.attest,
    windows: policy.windows,
    zone: zoneOffset,
    urgentWaits: policy.urgent === 'no',
    consent: policy.consent,
    approvesMajor: policy.approve === 'major',
    hasMirror: mirrors.urls.length > 0,
    refusesRestart: policy.shamRestart === 'no',
    minAgeMs: policy.minAge ?? 0,
    jitterMs: policy.jitter ?? 0
  } satisfies Partial<NodeOptions>
}

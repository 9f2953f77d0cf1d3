/** The package's public API. */
// oxlint-disable-next-line import/no-unassigned-import
import './host/system/check-addons.ts'

export { EXIT, type Code } from './core/base/error-codes.ts'
export { isOtaError, OtaError, type Facts } from './core/base/errors.ts'
export type { BootstrapNodes } from './core/base/option-types.ts'
export { connect } from './library/subscribe/connect.ts'
export { subscribe } from './library/subscribe/subscribe.ts'
export type {
  ConnectOptions,
  NodeEvent,
  NodeLink,
  NodeStatus,
  NodeWhy
} from './library/subscribe/connect-types.ts'
export type {
  EraInfo,
  FailureCause,
  FetchOptions,
  Freshness,
  Incompatibility,
  Notices,
  OwnStore,
  OwnSwarm,
  PeerInfo,
  ReleaseInfo,
  SubscribeOptions,
  Subscription,
  SubscriptionEvent,
  SubscriptionEventOf,
  SubscriptionEventTag
} from './library/subscribe/subscribe-types.ts'

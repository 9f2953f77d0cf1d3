/** The package's public API. */
export { EXIT, type Code } from './base/error-codes.ts'
export { isOtaError, OtaError, type Facts } from './base/errors.ts'
export { connect } from './subscribe/connect.ts'
export { subscribe } from './subscribe/subscribe.ts'
export type {
  ConnectOptions,
  NodeEvent,
  NodeLink,
  NodeStatus,
  NodeWhy
} from './subscribe/connect-types.ts'
export type {
  EraInfo,
  FailureCause,
  FetchOptions,
  Freshness,
  OwnStore,
  OwnSwarm,
  PeerInfo,
  ReleaseInfo,
  SubscribeOptions,
  Subscription,
  SubscriptionEvent,
  SubscriptionEventOf,
  SubscriptionEventTag
} from './subscribe/subscribe-types.ts'

import { isPrivate } from '../../../core/records/authority/privacy.ts'
import type { Trust } from '../../../core/records/authority/trust.ts'

const givenUp = 'automatic halts, quick rollouts and node names'

/** Says which kind of network a first trust creates, and whose reports count in it. */
export function networkKindLines(trust: Trust): readonly string[] {
  if (trust.membership === 'open') {
    return [
      'this network is open: anyone with the join string can run a node, and every node counts in a rollout',
      `anyone can forge reports, so --open gives up ${givenUp}; any stranger can block a release until the signers widen it`,
      'a public network, with --enroller CARD or --solo --slots N instead, keeps all of those, and anyone can still follow it'
    ]
  }
  if (isPrivate(trust)) {
    return [
      'this network is private: only members, the nodes with an invite, can read its releases and count in a rollout',
      ...(trust.access === 'any'
        ? ["anyone can connect to it, and read release notes and nodes' statuses"]
        : [])
    ]
  }
  if (trust.access === 'members') {
    return [
      'this network admits only members, the nodes with an invite; its releases are not encrypted'
    ]
  }
  return [
    'this network is public: anyone with the join string can follow it and read its releases',
    'only members, the nodes with an invite, count in a rollout; followers can neither block nor advance one',
    `--open would count every node, but gives up ${givenUp}`
  ]
}

/** Peer tests of good and bad releases, with many seeds. `testPeerFaults` has the assertions. */
import { testPeerFaults } from '../../support/daemon/peer-faults.ts'

testPeerFaults(100, 20)

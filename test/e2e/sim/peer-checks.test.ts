/** Peer tests of good and bad releases, with a few seeds. `testPeerFaults` has the assertions. */
import { testPeerFaults } from '../../support/daemon/peer-faults.ts'

testPeerFaults(5, 2)

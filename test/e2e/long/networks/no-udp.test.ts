/** A row of the table of networks in docs/reference/networks.md; scenario.ts has the steps and assertions. */
import { testPublisherOn } from './scenario.ts'

testPublisherOn('no UDP')

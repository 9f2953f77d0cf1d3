import { testPublisherOn } from './scenario.ts'

testPublisherOn('firewalled')

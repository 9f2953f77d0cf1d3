import { testPublisherOn } from './scenario.ts'

testPublisherOn('no UDP')

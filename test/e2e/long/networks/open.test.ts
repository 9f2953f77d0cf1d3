import { testPublisherOn } from './scenario.ts'

testPublisherOn('open')

import { testPublisherOn } from './scenario.ts'

testPublisherOn('proxy only')

/** The public API of `upswell/publish`. */
export { isOtaError, OtaError } from '../../base/errors.ts'
export { createPublisher } from './publisher.ts'
export type {
  CommitOptions,
  FileText,
  NetworkOptions,
  PackedTree,
  PackOptions,
  ProposeOptions,
  Publication,
  Publisher,
  PublisherOptions,
  PublishEvent,
  ReleaseRequest,
  RequestSignature,
  Seeder,
  SignOptions
} from './types.ts'

/**
 * The API for level 1 and 2 apps: the control stream, inherited listening sockets and graceful
 * draining. It depends only on the protocol, imports no other module, and is safe to use in an app
 * that runs without a node.
 */
export { drain, track, type DrainOptions } from './drain.ts'
export type { Era } from './era.ts'
export { ota, watchdog, type Handlers, type Ota, type Send, type Verb } from './control-stream.ts'
export type { Params, ParamsListener, ParamValue, RestartListener } from './params.ts'
export { Door, sockets, type Inherited } from './sockets.ts'
